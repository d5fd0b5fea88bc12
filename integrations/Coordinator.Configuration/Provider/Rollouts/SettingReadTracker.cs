using System.Collections.Concurrent;
using Coordinator.Client.Rollouts;

namespace Coordinator.Configuration.Provider;

/// <summary>The settings that one validation has read from one source. This class is thread-safe.</summary>
internal sealed class SettingReadTracker
{
    private readonly ConcurrentDictionary<string, SettingUsage> _uses = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The paths of all values and sections that can have influenced the validation.</summary>
    public IEnumerable<string> Paths => _uses.Keys;

    public SettingUsage UseOf(string path) => _uses.GetValueOrDefault(path);

    public void AddSection(string path) => _uses.TryAdd(path, SettingUsage.NotRead);

    public void AddValue(string path) => _uses[path] = SettingUsage.NotValidated;

    /// <summary>Adds the reads of one options type.</summary>
    public void Add(SettingReadTracker options, bool hasValidator)
    {
        foreach ((string path, SettingUsage read) in options._uses)
        {
            SettingUsage use = hasValidator && read == SettingUsage.NotValidated ? SettingUsage.Validated : read;
            if (use >= UseOf(path))
                _uses[path] = use;
        }
    }
}
