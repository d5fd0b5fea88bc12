namespace Coordinator.Raft;

/// <summary>
/// The outcome of a proposal, which applies to all of its entries. Every value other than <see cref="Appended"/> and
/// <see cref="Forwarded"/> means that nothing was appended or sent.
/// </summary>
public enum ProposalResult : byte
{
    /// <summary>This peer is the leader and appended the entries to the end of its log.</summary>
    Appended,

    /// <summary>The proposal was forwarded to the leader. Whether the leader appends it is unknown.</summary>
    Forwarded,

    /// <summary>No leader is known.</summary>
    NoLeader,

    /// <summary>
    /// Another peer is the leader, and <see cref="RaftOptions.DisableProposalForwarding"/> is enabled.
    /// </summary>
    ForwardingDisabled,

    /// <summary>This leader is transferring leadership.</summary>
    Transferring,

    /// <summary>The uncommitted entries would exceed <see cref="RaftOptions.MaxUncommittedBytes"/>.</summary>
    UncommittedLimit,

    /// <summary>This leader has been removed from the configuration.</summary>
    NotInConfiguration,
}
