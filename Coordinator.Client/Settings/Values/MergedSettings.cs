using Coordinator.Client.Partitions;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;

namespace Coordinator.Client.Settings.Values;

/// <summary>
/// The settings that result from merging all configuration keys, by path. When a value is replaced as a whole, its old
/// children are removed here and hidden in earlier configuration sources. For example, a shorter list drops the extra
/// items of a longer one, and a feature flag's on/off value drops the flag's conditions.
/// </summary>
internal sealed class MergedSettings() : Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase)
{
    private readonly HashSet<string> _replaced = new(StringComparer.OrdinalIgnoreCase);

    // The direct children of each section, so that visiting one section does not scan all settings.
    private readonly Dictionary<string, HashSet<string>> _children = new(StringComparer.OrdinalIgnoreCase);

    // The sections and settings at the top level.
    private readonly HashSet<string> _roots = new(StringComparer.OrdinalIgnoreCase);

    /// <summary>The secret values of the keys. Finding them is slow, and only a failure needs them.</summary>
    public Lazy<string[]> Secrets { get; init; } = new([]);

    /// <summary>
    /// Sorts entries by increasing precedence, and skips the internal keys that store rollouts and partitions.
    /// </summary>
    public static IEnumerable<ConfigEntry> InOrder(IEnumerable<ConfigEntry> entries, string prefix) => entries
        .Where(entry => !ReleaseNames.IsRelease(entry.Key) && !PartitionedServiceKeyNames.IsRecord(entry.Key))
        .OrderBy(entry => SettingPath.Depth(SettingPath.Of(entry.Key, prefix)))
        .ThenBy(entry => entry.ModifyRevision)
        .ThenBy(entry => entry.Key, StringComparer.Ordinal);

    public void Take(ParsedConfigEntry setting)
    {
        foreach (string path in setting.Replaced)
        {
            _replaced.Add(path);
            // Remove the old children of the replaced value. Merging item by item would keep the extra items of a
            // longer list.
            RemoveBelow(path);
        }
        foreach ((string path, string? value) in setting.Settings)
            Set(path, value);
    }

    public void Set(string path, string? value)
    {
        this[path] = value;
        for (; SettingPath.ParentOf(path) is { } section; path = section)
        {
            if (!_children.TryGetValue(section, out HashSet<string>? children))
                _children.Add(section, children = new HashSet<string>(StringComparer.OrdinalIgnoreCase));
            if (!children.Add(path))
                return;
        }
        _roots.Add(path);
    }

    /// <summary>Returns the names of the direct children of a section, or of the top level for null.</summary>
    public IEnumerable<string> ChildNames(string? section) => (section is null ? _roots : _children.GetValueOrDefault(section) ?? [])
        .Where(Exists).Select(child => section is null ? child : child[(section.Length + 1)..]);

    /// <summary>Returns the paths of the settings at or below a path. An empty path selects all settings.</summary>
    public IEnumerable<string> PathsFrom(string path) => path.Length == 0
        ? Keys
        : (_children.GetValueOrDefault(path) ?? []).SelectMany(PathsFrom).Concat(ContainsKey(path) ? [path] : []);

    /// <summary>Returns the number of settings at or below a path.</summary>
    public int CountFrom(string path) => (ContainsKey(path) ? 1 : 0) + (_children.GetValueOrDefault(path)?.Sum(CountFrom) ?? 0);

    public bool IsSame(MergedSettings other) => Count == other.Count && _replaced.SetEquals(other._replaced)
        && this.All(setting => other.TryGetValue(setting.Key, out string? value) && value == setting.Value);

    /// <summary>
    /// Returns whether the value at the path, or at one of its parents, is replaced as a whole. Earlier configuration
    /// sources are ignored below such a path.
    /// </summary>
    public bool IsWhole(string? path)
    {
        while (path is not null && _replaced.Count > 0)
        {
            if (_replaced.Contains(path))
                return true;
            path = SettingPath.ParentOf(path);
        }
        return false;
    }

    private bool Exists(string path) => ContainsKey(path) || _children.GetValueOrDefault(path)?.Any(Exists) == true;

    private void RemoveBelow(string path)
    {
        if (!_children.Remove(path, out HashSet<string>? children))
            return;
        foreach (string child in children)
        {
            Remove(child);
            RemoveBelow(child);
        }
    }
}
