namespace Coordinator.Raft.Quorum;

/// <summary>The state of an election.</summary>
public enum VoteResult : byte
{
    /// <summary>The result depends on outstanding votes.</summary>
    Pending = 1,

    /// <summary>A quorum can no longer be reached.</summary>
    Lost = 2,

    /// <summary>A quorum has granted its votes.</summary>
    Won = 3,
}
