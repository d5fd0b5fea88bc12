using System.Buffers;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica.Storage;

/// <summary>
/// All stored data of a peer. It is read after the peer's new epoch was committed (safety rule 2), and is verified
/// against its checksums.
/// </summary>
/// <param name="StorageId">
/// A random ID that is assigned when the peer's storage is created and is listed in the replicated membership (safety
/// rule 1).
/// </param>
/// <param name="Snapshot">
/// The snapshot's data, index and term. The data includes the membership. Every peer has a snapshot from its creation
/// on.
/// </param>
/// <param name="Entries">
/// The consecutive log entries. They can start at or before the snapshot's index if older entries were retained for
/// slow followers.
/// </param>
internal sealed record LoadedPeer(
    PeerKey Key,
    Guid StorageId,
    long Epoch,
    long WriteSeq,
    HardState HardState,
    StoredSnapshot Snapshot,
    IReadOnlyList<Entry> Entries)
{
    /// <summary>The latest epoch and write sequence number that this peer has seen from each other peer.</summary>
    public IReadOnlyList<PeerSighting> Sightings { get; init; } = [];

    /// <summary>The PostgreSQL timeline and write-ahead log position at which the data was read.</summary>
    public DatabaseMoment Moment { get; init; }

    /// <summary>The start time of the PostgreSQL process from which the data was read.</summary>
    internal long DatabaseStart { get; init; }

    /// <summary>The database's clock after the data was read, or 0 if the storage is not a database server.</summary>
    internal long DatabaseUnixUs { get; init; }

    /// <summary>
    /// Identifies the run of the database server and the copy of the rows, or is 0 without a database server. Every
    /// restore, failover and restart changes the value.
    /// </summary>
    internal ulong DatabaseRun
    {
        get
        {
            if (DatabaseUnixUs == 0)
                return 0;

            StateHash hash = new((ulong)DatabaseStart);
            hash.Add(Moment.System);
            hash.Add(Moment.Timeline);
            hash.Add(Moment.Origin);
            return Math.Max(1, hash.Value);
        }
    }

    /// <summary>
    /// A description of the damaged row and its problem, or <see langword="null"/> if the storage is intact.
    /// </summary>
    public string? Damage { get; private init; }

    /// <summary>
    /// Creates the load result for storage that has a missing row or a checksum mismatch. The rest of the stored data
    /// is ignored.
    /// </summary>
    public static LoadedPeer Damaged(PeerKey key, Guid storageId, string row) =>
        new(key, storageId, 0, 0, default, new StoredSnapshot(new SnapshotPointer(0, 0, 0, default, 0, 0), default), [])
        {
            Damage = row,
        };

    /// <summary>
    /// Returns a copy that keeps the log position but has an empty state. The copy is used when a replica cannot read
    /// its stored state. Such a replica never runs.
    /// </summary>
    internal LoadedPeer WithBlankState()
    {
        SnapshotPointer pointer = Snapshot.Pointer;
        var bytes = new ArrayBufferWriter<byte>();
        CoordinationState.CreateBlank(Guid.Empty, Key.Group, pointer.Index, pointer.Term).WriteSnapshot(bytes);
        return this with
        {
            HardState = HardState with { Commit = pointer.Index },
            Snapshot = new StoredSnapshot(pointer, bytes.WrittenMemory),
            Entries = [],
        };
    }
}

internal sealed record StoredSnapshot(SnapshotPointer Pointer, ReadOnlyMemory<byte> Data);
