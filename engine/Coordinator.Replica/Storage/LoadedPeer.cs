using System.Buffers;
using System.ComponentModel;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica.Storage;

/// <summary>
/// All stored data of a peer, read after its activation committed (rule 2) and verified against its checksums.
/// </summary>
/// <param name="StorageId">
/// A random ID that is assigned at bootstrap and listed in the replicated membership (rule 1).
/// </param>
/// <param name="Snapshot">
/// The snapshot's data, index and term. The membership is inside the data. Every peer has a snapshot from bootstrap on.
/// </param>
/// <param name="Entries">
/// Consecutive entries. They can start at or before the snapshot's index if a tail is retained for slow followers.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record LoadedPeer(
    PeerKey Key,
    Guid StorageId,
    long Epoch,
    long WriteSeq,
    HardState HardState,
    StoredSnapshot Snapshot,
    IReadOnlyList<Entry> Entries)
{
    /// <summary>The progress of the other peers' storage that this peer has seen.</summary>
    public IReadOnlyList<PeerSighting> Sightings { get; init; } = [];

    /// <summary>The position of the database from which the data was read.</summary>
    public DatabaseMoment Moment { get; init; }

    /// <summary>
    /// A description of the damaged row and its problem, or <see langword="null"/> if the storage is intact.
    /// </summary>
    public string? Damage { get; private init; }

    /// <summary>
    /// Creates the result for storage with a missing row or a checksum mismatch. None of its other data is used.
    /// </summary>
    public static LoadedPeer Damaged(PeerKey key, Guid storageId, string row) =>
        new(key, storageId, 0, 0, default, new StoredSnapshot(new SnapshotPointer(0, 0, 0, default, 0, 0), default), [])
        {
            Damage = row,
        };

    /// <summary>
    /// Returns a copy with only the log position and an empty state, for a replica that cannot read its stored state.
    /// Such a replica never runs.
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

[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record StoredSnapshot(SnapshotPointer Pointer, ReadOnlyMemory<byte> Data);
