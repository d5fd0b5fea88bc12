using System.Buffers;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica.Storage;

/// <summary>All that storage holds of a peer, read after its activation committed (rule 2), checksums verified.</summary>
/// <param name="StorageId">Given at bootstrap, random, listed in the replicated configuration (rule 1).</param>
/// <param name="Snapshot">Data, index and term; its ConfState is inside the data. Every peer has one from bootstrap on.</param>
/// <param name="Entries">Contiguous; may begin at or before the snapshot's index (the tail kept for slow followers).</param>
public sealed record LoadedPeer(
    PeerKey Key,
    Guid StorageId,
    long Epoch,
    long WriteSeq,
    HardState HardState,
    StoredSnapshot Snapshot,
    IReadOnlyList<Entry> Entries)
{
    /// <summary>What this peer has seen of the others' storage.</summary>
    public IReadOnlyList<PeerSighting> Sightings { get; init; } = [];

    /// <summary>Of the database that all this was read from.</summary>
    public DatabaseMoment Moment { get; init; }

    /// <summary>Of damaged storage, which row it is, and what is wrong with it; null: it is whole.</summary>
    public string? Damage { get; private init; }

    /// <summary>Of storage in which a row does not fit its checksum, or is missing: nothing else of it counts.</summary>
    public static LoadedPeer Damaged(PeerKey key, Guid storageId, string row) =>
        new(key, storageId, 0, 0, default, new StoredSnapshot(new SnapshotPointer(0, 0, 0, default, 0, 0), default), [])
        {
            Damage = row,
        };

    /// <summary>What a replica holds that cannot read its stored state: the position, nothing else. It never runs.</summary>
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

public sealed record StoredSnapshot(SnapshotPointer Pointer, ReadOnlyMemory<byte> Data);
