using Coordinator.Client.Rollouts;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;

namespace Coordinator.Client.Settings.Values;

/// <summary>The flags that an application defines in feature_management, in stored keys and in other sources.</summary>
internal sealed class FeatureFlagInventory
{
    // These prefixes select the section without reading all settings, some of which can be secret.
    private static readonly string[] Starts = ["feature_", "Feature_", "FEATURE_", SettingPath.RootKey];

    private readonly InstanceReports _reports;

    public FeatureFlagInventory(string prefix, IReadOnlyList<ConfigEntry> entries, InstanceReports reports)
    {
        (Prefix, Entries, _reports) = (prefix, entries, reports);
        foreach (ConfigEntry entry in MergedSettings.InOrder(entries, prefix))
        {
            if (ParsedConfigEntry.Read(entry, SettingPath.Of(entry.Key, prefix), out _) is { } parsed)
                Settings.Take(parsed);
        }
        Stored = new FeatureFlagList(Settings);
    }

    public string Prefix { get; }

    public IReadOnlyList<ConfigEntry> Entries { get; }

    public MergedSettings Settings { get; } = new();

    public FeatureFlagList Stored { get; }

    /// <summary>Returns the application's prefix if the key is in either section for flags, or null.</summary>
    public static string? PrefixOf(string key) => ValidationRules.IsRecord(key)
        ? null
        : SettingPath.PrefixBefore(key, FeatureFlagList.Section) ?? SettingPath.PrefixBefore(key, FeatureFlagList.EarlierSection);

    /// <summary>Reads the stored flags and the flags that the running instances have reported.</summary>
    /// <param name="isOffline">Whether it is known that no instance runs.</param>
    public static async Task<FeatureFlagInventory> ReadAsync(IRolloutStore store, string prefix, bool isOffline, CancellationToken cancellationToken)
    {
        IReadOnlyList<ConfigEntry>[] entries =
            await Task.WhenAll(Starts.Select(start => store.ListAsync(prefix + start, cancellationToken))).ConfigureAwait(false);
        InstanceReports reports =
            isOffline ? new() : await store.FindInstancesAsync(new() { Prefix = prefix, FeatureFlags = true }, cancellationToken).ConfigureAwait(false);
        return new FeatureFlagInventory(prefix, [.. entries.SelectMany(some => some)], reports);
    }

    /// <summary>Returns the inventory after some keys have been written.</summary>
    public FeatureFlagInventory With(IEnumerable<ConfigEntry> written) => new(Prefix, [.. written.UnionBy(Entries, entry => entry.Key)], _reports);

    /// <summary>Returns whether the application defines a flag, or null if its other sources are unknown.</summary>
    public bool? Defines(string id) => Stored.Find(id) is not null ? true
        : Settings.IsWhole(FeatureFlagList.Path) ? false
        : _reports.FeatureFlags.Contains(id, StringComparer.OrdinalIgnoreCase) ? true
        : _reports.ListsFeatureFlags ? false
        : null;

    /// <summary>Returns the key that overrides a flag.</summary>
    public string KeyFor(string id) => SettingPath.ToKey(Prefix, Stored.PathFor(id));
}
