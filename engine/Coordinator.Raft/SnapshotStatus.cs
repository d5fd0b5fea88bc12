namespace Coordinator.Raft;

/// <summary>The outcome of sending a snapshot to a follower.</summary>
public enum SnapshotStatus : byte
{
    Finished,
    Failed,
}
