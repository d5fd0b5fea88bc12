using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// Takes snapshots of the replicated state. A snapshot is serialized on first use, while the state continues to change.
/// A snapshot for a follower is serialized into one array.
/// </summary>
internal sealed class SnapshotTaker
{
    private const int StartBytes = 64 * 1024;

    private int _lastBeginning;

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
        return Snapshot.WrittenLater(frozen.Index, frozen.Term, frozen.ConfState, frozen.Serialize);
    }

    private static long RoomFor(long last) => Math.Min(Array.MaxLength, last + (last / 8) + StartBytes);
}
