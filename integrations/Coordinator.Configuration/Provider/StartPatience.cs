using System.Runtime.CompilerServices;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Tracks how long application startup can still wait for an unavailable service. This type is thread-safe.
/// </summary>
/// <remarks>
/// All sources of one builder share the time, so a source gets only what earlier sources have not used. This also
/// applies when .NET recreates a provider after another source is added.
/// </remarks>
internal sealed class StartPatience
{
    /// <summary>The minimum wait, which is enough to check whether the service is available again.</summary>
    private static readonly TimeSpan LeftMin = TimeSpan.FromMilliseconds(100);

    private static readonly ConditionalWeakTable<IConfigurationBuilder, StartPatience> OfBuilders = [];

    private readonly Lock _gate = new();
    private readonly Dictionary<string, TimeSpan> _waited = [];

    public static StartPatience Of(IConfigurationBuilder builder) => OfBuilders.GetOrCreateValue(builder);

    public TimeSpan Left(string endpoints, TimeSpan patience)
    {
        lock (_gate)
            return patience - _waited.GetValueOrDefault(endpoints) is var left && left > LeftMin ? left : LeftMin;
    }

    public void WaitedInVain(string endpoints, TimeSpan time)
    {
        lock (_gate)
            _waited[endpoints] = _waited.GetValueOrDefault(endpoints) + time;
    }

    /// <summary>
    /// Resets the time after the service has responded or startup has failed, so that another attempt gets the full
    /// timeout.
    /// </summary>
    public void Renew(string endpoints)
    {
        lock (_gate)
            _waited.Remove(endpoints);
    }
}
