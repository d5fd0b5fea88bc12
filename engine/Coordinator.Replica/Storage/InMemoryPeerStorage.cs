using Coordinator.Raft;

namespace Coordinator.Replica.Storage;

/// <summary>An in-memory replacement for one peer's database storage, with its row, log and snapshots.</summary>
internal class InMemoryPeerStorage
{
    public required PeerKey Key { get; init; }

    public required Guid StorageId { get; init; }

    public long Epoch { get; set; }

    public long WriteSeq { get; set; }

    public HardState HardState { get; set; }

    public required SnapshotPointer Pointer { get; set; }

    public List<Entry> Log { get; init; } = [];

    public IReadOnlyList<PeerSighting> ObservedPositions { get; set; } = [];

    public SortedDictionary<(long Epoch, long Id), ReadOnlyMemory<byte>> Chunks { get; init; } = [];

    public long LastIndex => Log.Count > 0 ? Log[^1].Index : Pointer.Index;

    public LoadedPeer Load() => new(
        Key, StorageId, Epoch, WriteSeq, HardState, new StoredSnapshot(Pointer, Chunks[(Pointer.Epoch, Pointer.Id)]),
        Log.ToArray())
    {
        Sightings = ObservedPositions,
    };

    /// <summary>
    /// Applies a write. The caller is responsible for checking that the write is allowed (safety rules 3 and 8).
    /// </summary>
    public void Apply(PeerWrite write)
    {
        WriteSeq = write.WriteSeq;
        HardState = write.HardState;
        ObservedPositions = write.Sightings ?? ObservedPositions;
        if (write.Snapshot is { } pointer)
            Pointer = pointer;
        if (write.ReplaceLog)
            Log.Clear();
        if (write.Entries.Count > 0)
        {
            RemoveFrom(write.Entries[0].Index);
            Log.AddRange(write.Entries);
        }
        if (write.CompactThrough > 0)
            RemoveThrough(write.CompactThrough);
    }

    /// <summary>Stores a snapshot in addition to the current one, and returns its size in bytes.</summary>
    public long Store(SnapshotBytes snapshot)
    {
        byte[] data = [.. snapshot.Source.Chunks().SelectMany(chunk => chunk.ToArray())];
        Chunks[(snapshot.Epoch, snapshot.Id)] = data;
        return data.Length;
    }

    /// <summary>Removes the snapshots that are older than the current snapshot, <paramref name="inForce"/>.</summary>
    public void KeepOnly(SnapshotPointer inForce)
    {
        foreach ((long Epoch, long Id) chunk in Chunks.Keys.Where(chunk => chunk.CompareTo((inForce.Epoch, inForce.Id)) < 0).ToArray())
            Chunks.Remove(chunk);
    }

    private void RemoveFrom(long index)
    {
        int keep = Log.Count == 0 ? 0 : (int)Math.Clamp(index - Log[0].Index, 0, Log.Count);
        Log.RemoveRange(keep, Log.Count - keep);
    }

    private void RemoveThrough(long index)
    {
        if (Log.Count > 0 && Log[0].Index <= index)
            Log.RemoveRange(0, (int)Math.Min(Log.Count, index - Log[0].Index + 1));
    }
}
