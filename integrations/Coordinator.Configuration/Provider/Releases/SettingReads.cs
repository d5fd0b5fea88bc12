using System.Collections.Concurrent;
using Coordinator.Client.Releases;

namespace Coordinator.Configuration.Provider;

/// <summary>The settings that one validation has read from one source. This class is thread-safe.</summary>
internal sealed class SettingReads
{
    private readonly ConcurrentDictionary<string, KeyUse> _uses = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The paths of all values and sections that can have influenced the validation.</summary>
    public IEnumerable<string> Paths => _uses.Keys;

    public KeyUse UseOf(string path) => _uses.GetValueOrDefault(path);

    public void AddSection(string path) => _uses.TryAdd(path, KeyUse.NotRead);

    public void AddValue(string path) => _uses[path] = KeyUse.NotValidated;

    /// <summary>Adds the reads of one options type.</summary>
    public void Add(SettingReads options, bool hasValidator)
    {
        foreach ((string path, KeyUse read) in options._uses)
        {
            KeyUse use = hasValidator && read == KeyUse.NotValidated ? KeyUse.Validated : read;
            if (use >= UseOf(path))
                _uses[path] = use;
        }
    }
}
