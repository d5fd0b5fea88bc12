using Coordinator.Replica.Storage;

namespace Coordinator.Grains.Storage;

/// <summary>Where each peer's stored log began and ended after its last write, as far as the writes of one connection tell.</summary>
internal sealed class LastStoredEntries
{
    private readonly Dictionary<PeerKey, Tail> _tails = [];

    /// <summary>
    /// The last index after <paramref name="write"/> if it does nothing but set the HardState and sightings and append to the stored
    /// log, for a peer that is as its last write left it; else null.
    /// </summary>
    public long? AfterAppend(PeerWrite write)
    {
        if (write is not { Snapshot: null, ReplaceLog: false, CompactThrough: 0 } || Before(write) is not { } tail)
            return null;
        return write.Entries.Count == 0 ? tail.LastIndex
            : Appends(write) ? write.Entries[^1].Index
            : null;
    }

    /// <summary>Whether the write before this one was seen here.</summary>
    public bool Knows(PeerWrite write) => Before(write) is not null;

    /// <summary>Whether its entries are known to follow the stored log, and to replace none.</summary>
    public bool Appends(PeerWrite write) =>
        write is { ReplaceLog: false, Entries: [var first, ..] } && first.Index == Before(write)?.LastIndex + 1;

    /// <summary>Up to this index the peer's log has no entry before <paramref name="write"/>; 0: not known.</summary>
    public long DroppedBefore(PeerWrite write) => Before(write)?.DroppedThrough ?? 0;

    public void Ended(PeerWrite write, WriteOutcome outcome)
    {
        if (outcome == WriteOutcome.Committed && LastIndexAfter(write) is { } last)
            _tails[write.Key] = new Tail(write.Epoch, write.WriteSeq, last, DroppedAfter(write));
        else
            _tails.Remove(write.Key);
    }

    private long? LastIndexAfter(PeerWrite write) =>
        write.Entries.Count > 0 ? write.Entries[^1].Index
        : write.ReplaceLog ? write.Snapshot!.Index
        : Before(write)?.LastIndex;

    private long DroppedAfter(PeerWrite write)
    {
        long dropped = Math.Max(DroppedBefore(write), write.ReplaceLog ? write.Snapshot!.Index : write.CompactThrough);
        return write.Entries.Count > 0 ? Math.Min(dropped, write.Entries[0].Index - 1) : dropped;
    }

    /// <summary>Null: the write before it was not seen here.</summary>
    private Tail? Before(PeerWrite write) =>
        _tails.TryGetValue(write.Key, out Tail tail) && tail.Epoch == write.Epoch && tail.WriteSeq == write.WriteSeq - 1 ? tail : null;

    private readonly record struct Tail(long Epoch, long WriteSeq, long LastIndex, long DroppedThrough);
}
