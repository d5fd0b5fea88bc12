namespace Coordinator.Raft;

/// <summary>What became of a message.</summary>
public enum StepResult : byte
{
    /// <summary>Processed, or ignored as Raft says.</summary>
    Accepted,

    /// <summary>It carried a proposal, and that was dropped.</summary>
    ProposalDropped,

    /// <summary>Refused: only this peer's own storage may send messages of this type.</summary>
    UnexpectedLocalMessage,

    /// <summary>An answer from a peer that isn't in the configuration.</summary>
    UnknownPeer,
}
