using Coordinator.Client;
using Coordinator.Client.Partitions;
using Coordinator.Client.Rollouts;
using Coordinator.Configuration;
using Coordinator.Contracts;
using Coordinator.Contracts.Settings;
using ConfigEntry = Coordinator.Client.ConfigEntry;

namespace Coordinator.Control;

/// <summary>
/// Interprets a name as a folder of keys. "shop" selects that key and all keys under "shop/", "shop:" and "shop__", but
/// not "shop-admin/". An empty name, or one that ends with a separator, is a plain prefix.
/// </summary>
internal static class KeyFolderOperations
{
    /// <summary>Reads the keys, except for the records of partitions and rollouts.</summary>
    /// <param name="revision">The revision to read, or null for the current state.</param>
    public static async Task<ConfigSnapshot> ReadAsync(CoordinatorConfiguration configuration, string name, long? revision, CancellationToken cancelled)
    {
        ReadOptions options = new() { Revision = revision, SkipsLost = true };
        ConfigSnapshot found;
        try
        {
            found = await configuration.SnapshotAsync(name, options, cancelled);
        }
        // In a cluster with several Raft groups, keys such as "shop:a" and "shop/a" can be in different groups, whose
        // revisions are unrelated. Fall back to reading only the key itself and the keys under "shop/".
        catch (CoordinatorException e) when (e.Code == ErrorCode.SpansGroups && !SettingPath.IsPrefix(name))
        {
            found = await ReadKeyAndFolderAsync();
        }
        return found with
        {
            Entries = [.. found.Entries.Where(entry => Holds(name, entry.Key) && !IsRecord(entry.Key))],
            Lost = [.. found.Lost.Distinct().Where(lost => Holds(name, lost.Name) || (lost.IsPrefix && MightHold(lost.Name)))],
        };

        bool MightHold(string prefix) => SettingPath.Separators.Any(separator => (name + separator).StartsWith(prefix, StringComparison.Ordinal));

        bool IsRecord(string key) => PartitionedServiceKeyNames.IsRecord(key) || (name.Length == 0 && ReleaseNames.IsRelease(key));

        async Task<ConfigSnapshot> ReadKeyAndFolderAsync()
        {
            ConfigSnapshot below = await configuration.SnapshotAsync(name + "/", options, cancelled);
            try
            {
                return await configuration.GetAsync(name, options, cancelled) is { } entry ? below with { Entries = [entry, .. below.Entries] } : below;
            }
            catch (RevisionCompactedException)
            {
                return below with { Lost = [new LostKeys { Name = name }, .. below.Lost] };
            }
        }
    }

    /// <summary>Restores the keys that the name selects to their values at the given revision.</summary>
    /// <returns>The resulting revision, or null if no matching key exists now or existed at that revision.</returns>
    public static async Task<long?> RollBackAsync(
        CoordinatorConfiguration configuration, string name, long revision, bool skipsLost, CancellationToken cancelled)
    {
        if (SettingPath.IsPrefix(name))
            return await SettingsRollBackRunner.RollBackAsync(configuration, name, revision, skipsLost, cancelled);
        ConfigSnapshot then = await ReadAsync(configuration, name, revision, cancelled), now = await ReadAsync(configuration, name, null, cancelled);
        if (then.Lost.Count > 0 && !skipsLost)
            throw new ConditionFailedException($"The history has just discarded a value of {then.Lost[0].Name}. Nothing was rolled back.");
        string[] keys = [.. now.Entries.Concat(then.Entries).Select(entry => entry.Key).Distinct()];
        if (keys.Length == 0)
            return null;
        long made = await RollBackAtOnceAsync(configuration, name, then, now, cancelled);
        // Also roll back each prefix, such as "shop/". This covers changes that did not fit in the transaction above.
        // It also restores which keys take effect as settings.
        foreach (string below in SettingPath.Separators.Select(separator => name + separator)
            .Where(below => keys.Any(key => key.StartsWith(below, StringComparison.Ordinal))))
        {
            made = await SettingsRollBackRunner.RollBackAsync(configuration, below, revision, skipsLost, cancelled);
        }
        return made;
    }

    private static bool Holds(string name, string key) =>
        SettingPath.IsPrefix(name) || key == name || SettingPath.Separators.Any(separator => key.StartsWith(name + separator, StringComparison.Ordinal));

    /// <summary>
    /// Rolls back all changed keys in one transaction. If they do not fit in one transaction, only the key that equals
    /// <paramref name="name"/> is rolled back.
    /// </summary>
    private static async Task<long> RollBackAtOnceAsync(
        CoordinatorConfiguration configuration, string name, ConfigSnapshot then, ConfigSnapshot now, CancellationToken cancelled)
    {
        (string Key, ConfigEntry? Now, ConfigEntry? Then)[] changed = [.. new RollbackPlan(then, now).Changes];
        // Each key counts twice toward the transaction's operation limit, once for its condition and once for its
        // write.
        if (changed.Length * 2 > Limits.TransactionOperationsMax || changed.Sum(pair => pair.Then?.Value.Length ?? 0) > Limits.ValueBytesMax)
            changed = [.. changed.Where(pair => pair.Key == name)];
        if (changed.Length == 0)
            return now.Revision;
        TransactionResult result = await configuration.Transaction()
            .If([.. changed.Select(pair => pair.Now is null ? Check.Missing(pair.Key) : Check.ModifyRevision(pair.Key).Is(pair.Now.ModifyRevision))])
            .Then([.. changed.Select(pair => pair.Then is null ? Step.Delete(pair.Key) : Step.Put(pair.Key, pair.Then.Value.Span, pair.Then.ContentType))])
            .ExecuteAsync(cancelled);
        return result.Succeeded ? result.Revision : throw new ConditionFailedException($"{name} was changed concurrently. Nothing was rolled back.");
    }
}
