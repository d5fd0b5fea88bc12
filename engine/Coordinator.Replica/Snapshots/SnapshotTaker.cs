using System.Buffers;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Takes snapshots that are written by who needs them first, while the state goes on. One to be sent is in one array hardly longer
/// than it is: it starts a little over the length of the one before.
/// </summary>
internal sealed class SnapshotTaker
{
    private const int StartBytes = 64 * 1024;

    private int _lastBeginning;

    // Of whichever thread has written last: no more than a hint.
    private int _lastBytes;

    /// <summary>To be stored piece by piece.</summary>
    public FrozenState Freeze(CoordinationState state)
    {
        FrozenState frozen = state.Freeze((int)RoomFor(_lastBeginning));
        _lastBeginning = frozen.BeginningBytes;
        return frozen;
    }

    /// <summary>To be sent.</summary>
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
