using Coordinator.Client;
using Coordinator.Client.Machine;

namespace Coordinator.Control;

/// <summary>Reads one key's history from a server version that has no query for it.</summary>
internal static class EarlierServerHistoryReader
{
    private const int MaxTries = 8;

    public static async Task<List<ConfigChangeOutput>> ReadAsync(CoordinatorConfiguration configuration, string key, CancellationToken cancelled)
    {
        List<ConfigChangeOutput> buffered = await ReadBufferedAsync(configuration, key, cancelled);
        // Read the archive last, so that a change that moves there in the meantime is not missed.
        List<ConfigChangeOutput> archived = await ReadArchivedAsync(configuration, key, cancelled);
        return [.. archived.Concat(buffered).DistinctBy(change => change.Revision).OrderBy(change => change.Revision)];
    }

    private static async Task<List<ConfigChangeOutput>> ReadArchivedAsync(CoordinatorConfiguration configuration, string key, CancellationToken cancelled)
    {
        List<ConfigChangeOutput> changes = [];
        Contracts.QueryAnswer page;
        do
        {
            Contracts.Query query = new() { GetConfig = new() { Key = key, ArchivedAfter = changes.LastOrDefault()?.Revision ?? 0 } };
            page = await configuration.QueryAsync(query, GroupRoutingKey.Of(key), cancelled);
            changes.AddRange(page.Entries.Select(entry => ConfigEntry.Of(entry, page.Position)).Select(entry => entry.Version == 0
                ? new ConfigChangeOutput(ConfigChangeKind.Deleted, key, null, null, entry.ModifyRevision, entry.ModifiedAt)
                : new ConfigChangeOutput(ConfigChangeKind.Put, key, null, ConfigEntryOutput.Of(entry), entry.ModifyRevision, entry.ModifiedAt)));
        }
        while (page.More);
        return changes;
    }

    /// <summary>Reads the changes of a key that are in the watch buffer.</summary>
    private static async Task<List<ConfigChangeOutput>> ReadBufferedAsync(CoordinatorConfiguration configuration, string key, CancellationToken cancelled)
    {
        long now = await NowAsync(configuration, key, cancelled);
        List<ConfigChangeOutput> changes = [];
        long from = 1;
        for (int tries = 0; ; tries++)
        {
            try
            {
                // Read the value at the oldest retained revision, then the changes after it.
                if (from > 1 && await configuration.GetAsync(key, new ReadOptions { Revision = from - 1 }, cancelled) is { } oldest)
                {
                    changes.Add(
                        new ConfigChangeOutput(ConfigChangeKind.Put, key, null, ConfigEntryOutput.Of(oldest), oldest.ModifyRevision, oldest.ModifiedAt));
                    // Return early if the key has not changed since the oldest retained revision. A watch would take
                    // longer to show that there are no changes.
                    if ((await configuration.GetAsync(key, cancellationToken: cancelled))?.ModifyRevision == oldest.ModifyRevision)
                        return changes;
                }
                // Only the current revision is retained, so a watch would block until the next write.
                if (from > now)
                    return changes;
                await foreach (ConfigUpdate update in configuration.WatchAsync(key, new WatchOptions { FromRevision = from, ReportProgress = true }, cancelled))
                {
                    changes.AddRange(update.Changes.Select(change => ConfigChangeOutput.Of(change, update)));
                    if (update.Revision >= now)
                        return changes;
                }
            }
            catch (RevisionCompactedException e) when (e.CompactedRevision >= from && tries <= MaxTries)
            {
                changes.Clear();
                now = await NowAsync(configuration, key, cancelled);
                // The history was compacted during the read, and concurrent writes keep advancing the oldest retained
                // revision. Start at a later revision on each retry, because a later revision stays readable longer.
                from = e.CompactedRevision + 1 + (tries == 0 ? 0 : Math.Max(0, now - e.CompactedRevision) >> (MaxTries - tries));
            }
        }
    }

    /// <summary>
    /// Returns the current configuration revision of the key's Raft group. The revision is taken from the first
    /// progress event of a watch.
    /// </summary>
    private static async Task<long> NowAsync(CoordinatorConfiguration configuration, string key, CancellationToken cancelled) =>
        (await configuration.WatchAsync(key, new WatchOptions { ReportProgress = true }, cancelled).FirstAsync(cancelled)).Revision;
}
