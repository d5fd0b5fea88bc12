using System.Buffers;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Takes snapshots of the replicated state. A snapshot is serialized on first use, while the state continues to change.
/// A snapshot for a follower is serialized into one array. The array starts slightly larger than the previous snapshot.
/// </summary>
internal sealed class SnapshotTaker
{
    private const int StartBytes = 64 * 1024;

    private int _lastBeginning;

    // The size of the last serialized snapshot. It is only a hint for the next buffer size, so any thread can write it
    // without synchronization.
    private int _lastBytes;

    /// <summary>
    /// Captures an immutable view of the replicated state, which can be serialized in chunks while the state continues
    /// to change.
    /// </summary>
    public FrozenState Freeze(CoordinationState state)
    {
        FrozenState frozen = state.Freeze((int)RoomFor(_lastBeginning));
        _lastBeginning = frozen.BeginningBytes;
        return frozen;
    }

    /// <summary>
    /// Takes a snapshot to send to a follower or to save as a backup. The snapshot is serialized when its data is first
    /// accessed.
    /// </summary>
    public Snapshot Take(CoordinationState state)
    {
        FrozenState frozen = Freeze(state);
        return Snapshot.WrittenLater(frozen.Index, frozen.Term, frozen.ConfState, () => Write(frozen));
    }

    private static long RoomFor(long last) => Math.Min(Array.MaxLength, last + (last / 8) + StartBytes);

    private ReadOnlyMemory<byte> Write(FrozenState frozen)
    {
        var bytes = new ArrayBufferWriter<byte>((int)RoomFor(_lastBytes));
        frozen.WriteSnapshot(bytes);
        _lastBytes = bytes.WrittenCount;
        return bytes.WrittenMemory;
    }
}
