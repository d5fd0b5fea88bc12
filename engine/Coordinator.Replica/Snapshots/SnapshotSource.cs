using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>A snapshot to be stored: a leader's, which has its data, or an own one, which is written as it is stored.</summary>
/// <param name="Own">Null: a leader's.</param>
public sealed record SnapshotSource(Snapshot Snapshot, FrozenState? Own)
{
    /// <summary>The rows that hold it, in order; each is valid until the next is asked for.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Chunks() =>
        Own is null ? SlicesOf(Snapshot.Data) : Own.InPieces(SnapshotPointer.ChunkBytes);

    internal static SnapshotSource Of(FrozenState own) =>
        new(new Snapshot(own.Index, own.Term, own.ConfState, ReadOnlyMemory<byte>.Empty), own);

    private static IEnumerable<ReadOnlyMemory<byte>> SlicesOf(ReadOnlyMemory<byte> data)
    {
        for (int at = 0; at < data.Length; at += SnapshotPointer.ChunkBytes)
            yield return data.Slice(at, Math.Min(SnapshotPointer.ChunkBytes, data.Length - at));
    }
}
