using System.Buffers;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Takes snapshots that are serialized on first use while the state continues to change. A snapshot for sending is
/// written to one array, whose initial size is slightly larger than the previous snapshot.
/// </summary>
internal sealed class SnapshotTaker
{
    private const int StartBytes = 64 * 1024;

    private int _lastBeginning;

    // A size hint only. Any thread that serializes a snapshot can write it.
    private int _lastBytes;

    /// <summary>Freezes the state so that it can be stored in chunks.</summary>
    public FrozenState Freeze(CoordinationState state)
    {
        FrozenState frozen = state.Freeze((int)RoomFor(_lastBeginning));
        _lastBeginning = frozen.BeginningBytes;
        return frozen;
    }

    /// <summary>Takes a snapshot for sending.</summary>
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
