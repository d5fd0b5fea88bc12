namespace Coordinator.Raft;

/// <summary>Specifies how a leader replicates to a follower.</summary>
public enum ProgressState : byte
{
    /// <summary>The match index is unknown. The leader sends one append at a time to find it.</summary>
    Probe,

    /// <summary>The logs are expected to match up to the sent entries, so appends are pipelined.</summary>
    Replicate,

    /// <summary>The follower needs compacted entries. A snapshot is in flight, and appends are paused.</summary>
    Snapshot,
}
