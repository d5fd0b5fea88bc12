using Coordinator.Client.Configuration;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;
using Coordinator.Settings.Rollouts;
using Coordinator.Settings.Values;

namespace Coordinator.Configuration.Provider.Rollouts;

/// <summary>The settings of one configuration source without and with a change, from the same stored keys.</summary>
internal sealed class ConfigurationSourcePreview
{
    private readonly string _prefix;
    private readonly IReadOnlyList<RolloutSettingChange> _changes;
    private readonly IReadOnlyList<(string Key, long Revision)> _revisions;

    /// <summary>Merges the settings.</summary>
    /// <param name="applied">The changes of the rollouts that the source uses.</param>
    /// <param name="changes">The changes to validate. Keys outside the prefix are ignored.</param>
    public ConfigurationSourcePreview(
        string prefix, ScopedSettingsView view, SettingsByKeyIndex table, IEnumerable<RolloutSettingChange> applied, IEnumerable<RolloutSettingChange> changes)
    {
        (_prefix, View, _revisions) = (prefix, view, table.Revisions);
        _changes = [.. changes.Where(change => change.Key.StartsWith(prefix, StringComparison.Ordinal))];
        // A canary already uses the changes that are being published. Their problems must still count as new.
        ILookup<string, RolloutSettingValue?> values = _changes.ToLookup(change => change.Key, change => change.After);
        RolloutSettingChange[] others = [.. applied.Where(change => !values[change.Key].Any(value => RolloutSettingValue.AreEqual(value, change.After)))];
        Before = table.MergeWith(others, out _);
        After = table.MergeWith([.. others, .. _changes], out string? unreadable);
        Unreadable = unreadable;
    }

    /// <summary>Creates a preview of given settings, without a change.</summary>
    public ConfigurationSourcePreview(string prefix, ScopedSettingsView view, MergedSettings settings) =>
        (_prefix, View, Before, After, _changes, _revisions) = (prefix, view, settings, settings, [], []);

    public ScopedSettingsView View { get; }

    public MergedSettings Before { get; }

    public MergedSettings After { get; }

    /// <summary>A description of the values that cannot be parsed, or null if there are none.</summary>
    public string? Unreadable { get; }

    public SettingReadTracker Reads { get; } = new();

    /// <summary>The version of the stored keys that the validation has read.</summary>
    public SettingsVersion Version => ValidationRules.VersionOf(_prefix, ValidationRules.SectionsOf(Reads.Paths), _revisions);

    public IEnumerable<string> ChangedKeys => _changes.Select(change => change.Key);

    /// <summary>The settings of <see cref="PathsChangedBy"/> for all changed keys.</summary>
    public IReadOnlySet<string> ChangedPaths => field ??= ChangedKeys.SelectMany(PathsChangedBy).ToHashSet(StringComparer.OrdinalIgnoreCase);

    /// <summary>Whether the validation has so far read the value of every changed setting.</summary>
    public bool HasReadAllChanges => ChangedPaths.All(path => Reads.UseOf(path) != SettingUsage.NotRead);

    /// <summary>How the application uses each changed key, which is the weakest evidence among its settings.</summary>
    public IEnumerable<(string Key, SettingUsage Use)> Uses => ChangedKeys.Select(key => (key, PathsChangedBy(key).Min(UseOfPath)));

    /// <summary>Returns whether a changed key can define a setting in a top-level section.</summary>
    public bool Changes(string section) =>
        _changes.Select(change => SettingPath.Of(change.Key, _prefix)).Any(path => path.Length == 0 || SettingPath.IsAtOrBelow(path, section));

    public bool HasSameKeys(ConfigurationSourcePreview other) => _revisions.ToHashSet().SetEquals(other._revisions);

    /// <summary>Returns the settings that a key changes, or all of its settings if none changes.</summary>
    public string[] PathsChangedBy(string key)
    {
        string root = SettingPath.Of(key, _prefix);
        string[] paths = [.. After.PathsFrom(root).Concat(Before.PathsFrom(root)).DefaultIfEmpty(root)];
        string[] changed = Array.FindAll(paths, path => Before.GetValueOrDefault(path) != After.GetValueOrDefault(path));
        return changed.Length > 0 ? changed : paths;
    }

    private SettingUsage UseOfPath(string path)
    {
        SettingUsage use = Reads.UseOf(path);
        return use == SettingUsage.NotRead && View.WasRead(path) ? SettingUsage.NotValidated : use;
    }
}
