namespace Coordinator.Raft;

/// <summary>
/// A message between peers, or between a peer and its local storage. <see cref="Type"/> determines which fields are
/// used. Messages are immutable, so the same instance can be sent, processed and retained.
/// </summary>
public sealed record Message
{
    public required MessageType Type { get; init; }
    public PeerId To { get; init; }
    public PeerId From { get; init; }

    /// <summary>The sender's term. It is zero in local messages, forwarded proposals and read requests.</summary>
    public Term Term { get; init; }

    /// <summary>
    /// The term of the entry at <see cref="Index"/>. In a rejected append, this is the term of the entry at
    /// <see cref="RejectHint"/>.
    /// </summary>
    public Term LogTerm { get; init; }

    public long Index { get; init; }
    public EntrySlice Entries { get; init; }
    public long Commit { get; init; }

    /// <summary>
    /// The vote to persist together with <see cref="Term"/> and <see cref="Commit"/>. Used only in
    /// <see cref="MessageType.StorageAppend"/>.
    /// </summary>
    public PeerId Vote { get; init; }

    public Snapshot? Snapshot { get; init; }
    public bool Reject { get; init; }

    /// <summary>
    /// For a rejected append, the highest index at which the follower's log may match the leader's log.
    /// </summary>
    public long RejectHint { get; init; }

    /// <summary>
    /// Data whose meaning depends on the message type. In a heartbeat, the data identifies the pending reads that are
    /// confirmed when followers respond. In a vote request, the data indicates that a leadership transfer started the
    /// election. In a read request and its response, the data is the caller's context.
    /// </summary>
    public ReadOnlyMemory<byte> Context { get; init; }

    /// <summary>
    /// In a storage message, the responses to deliver to their recipients after the work is complete.
    /// </summary>
    public IReadOnlyList<Message> Responses { get; init; } = [];

    /// <summary>
    /// The hard state that a <see cref="MessageType.StorageAppend"/> message writes. It is empty if the hard state has
    /// not changed.
    /// </summary>
    public HardState HardState => new(Term, Vote, Commit);
}
