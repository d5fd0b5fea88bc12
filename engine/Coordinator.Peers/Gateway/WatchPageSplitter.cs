using Coordinator.Contracts;

namespace Coordinator.Peers.Gateway;

/// <summary>
/// Splits a batch of watch events (a page) into parts that each fit in one wire frame. The events of a large revision
/// can span several parts. The revision counts as delivered only after its last part is delivered. A watcher that
/// disconnects earlier receives the whole revision again.
/// </summary>
internal static class WatchPageSplitter
{
    /// <summary>
    /// The maximum total size of the events in one part. A single event is never split, regardless of its size.
    /// </summary>
    public const int MaxPartBytes = 1024 * 1024;

    /// <summary>The encoding overhead of one event in a page, in bytes.</summary>
    private const int EventOverhead = 8;

    public static IEnumerable<WatchPage> Split(WatchPage page)
    {
        int first = 0;
        int bytes = 0;
        for (int i = 0; i < page.Events.Count; i++)
        {
            int size = page.Events[i].CalculateSize() + EventOverhead;
            if (i > first && bytes + size > MaxPartBytes)
            {
                yield return Part(page, first, i);
                (first, bytes) = (i, 0);
            }
            bytes += size;
        }
        yield return first == 0 ? page : Part(page, first, page.Events.Count);
    }

    /// <summary>
    /// Returns the page without the events that the watcher has already received. Such events exist if the page starts
    /// with a partially delivered revision. The original page is not modified, because it can be shared.
    /// </summary>
    public static WatchPage WithoutDelivered(WatchPage page, Watch watch)
    {
        if (watch.Config is not { AfterKey.Length: > 0 } config)
            return page;
        int reported = 0;
        while (reported < page.Events.Count && page.Events[reported].Entry is { } entry && entry.ModifyRevision == config.FromRevision
            && string.CompareOrdinal(entry.Key, config.AfterKey) <= 0)
        {
            reported++;
        }
        if (reported == 0)
            return page;
        return Part(page, reported, page.Events.Count);
    }

    private static WatchPage Part(WatchPage page, int first, int end)
    {
        WatchPage part = new() { Position = page.Position, NextRevision = page.NextRevision, StartsCompacted = page.StartsCompacted };
        for (int i = first; i < end; i++)
            part.Events.Add(page.Events[i]);
        if (end == page.Events.Count)
        {
            part.Continues = page.Continues;
            return part;
        }
        // Delivery continues at the revision of the first event after this part. All earlier revisions are complete.
        part.NextRevision = page.Events[end].Entry.ModifyRevision;
        part.Continues = page.Events[end - 1].Entry.ModifyRevision == part.NextRevision;
        return part;
    }
}
