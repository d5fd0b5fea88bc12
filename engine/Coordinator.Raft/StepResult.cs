namespace Coordinator.Raft;

/// <summary>The outcome of processing a message.</summary>
public enum StepResult : byte
{
    /// <summary>The message was processed, or was ignored as the protocol requires.</summary>
    Accepted,

    /// <summary>The message carried a proposal that was dropped.</summary>
    ProposalDropped,

    /// <summary>
    /// The message was rejected, because only this peer's local storage can send messages of its type.
    /// </summary>
    UnexpectedLocalMessage,

    /// <summary>The message is a response from a peer that is not in the configuration.</summary>
    UnknownPeer,
}
