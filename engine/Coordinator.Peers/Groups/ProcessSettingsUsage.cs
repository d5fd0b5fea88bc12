using Coordinator.Replica;

namespace Coordinator.Peers;

/// <summary>Sums the settings of the groups in a process. The local peers of one group count once.</summary>
internal sealed class ProcessSettingsUsage(int groups) : IProcessSettingsUsage
{
    private readonly Lock _gate = new();
    private readonly SettingsUsage[] _usages = new SettingsUsage[groups];
    private SettingsUsage _total;

    public int Groups => _usages.Length;

    public SettingsUsage Update(int group, SettingsUsage usage)
    {
        lock (_gate)
        {
            _total = new(_total.Current + usage.Current - _usages[group].Current, _total.History + usage.History - _usages[group].History);
            _usages[group] = usage;
            return _total;
        }
    }

    public (long Own, long Others) CurrentBytesOf(int group)
    {
        lock (_gate)
            return (_usages[group].Current, _total.Current - _usages[group].Current);
    }
}
