namespace Coordinator.Raft;

/// <summary>The type of a Raft message. The types and their numeric values match etcd's.</summary>
public enum MessageType : byte
{
    /// <summary>A local message that starts an election.</summary>
    Hup = 0,

    /// <summary>A local message that makes the leader send heartbeats.</summary>
    Beat = 1,

    /// <summary>A proposal of entries, which a follower forwards to the leader.</summary>
    Prop = 2,

    /// <summary>
    /// AppendEntries (Raft §5.3). It carries the entries after (Index, LogTerm) and the commit index.
    /// </summary>
    App = 3,

    /// <summary>
    /// The response to <see cref="App"/>. It either confirms that the logs match up to <c>Index</c>, or rejects the
    /// append and gives an index at which the logs may match.
    /// </summary>
    AppResp = 4,

    /// <summary>RequestVote (Raft §5.2). Index and LogTerm identify the candidate's last entry.</summary>
    Vote = 5,
    VoteResp = 6,

    /// <summary>InstallSnapshot (Raft §7).</summary>
    Snap = 7,
    Heartbeat = 8,
    HeartbeatResp = 9,

    /// <summary>
    /// A local message that reports a delivery failure. <c>From</c> identifies the peer that could not be reached.
    /// </summary>
    Unreachable = 10,

    /// <summary>
    /// A local message that reports whether a snapshot was delivered. <c>From</c> identifies the peer to which the
    /// snapshot was sent.
    /// </summary>
    SnapStatus = 11,

    /// <summary>A local message that makes the leader check whether a quorum has responded recently.</summary>
    CheckQuorum = 12,

    /// <summary>
    /// A request to transfer leadership. <c>From</c> identifies the peer that should become the leader.
    /// </summary>
    TransferLeader = 13,

    /// <summary>The leader's instruction to its successor to campaign immediately.</summary>
    TimeoutNow = 14,
    ReadIndex = 15,
    ReadIndexResp = 16,

    /// <summary>Asks whether the recipient would grant its vote, without changing any term (thesis §9.6).</summary>
    PreVote = 17,
    PreVoteResp = 18,

    /// <summary>
    /// Instructs local storage to write the entries, hard state and snapshot in the message. The messages in
    /// <c>Responses</c> must be delivered after the write is durable.
    /// </summary>
    StorageAppend = 19,
    StorageAppendResp = 20,

    /// <summary>
    /// Instructs the local state machine to apply the entries in the message. The messages in <c>Responses</c> must be
    /// delivered afterward.
    /// </summary>
    StorageApply = 21,
    StorageApplyResp = 22,

    /// <summary>
    /// Makes a follower forget its leader, so that it can vote for a candidate without waiting for the election
    /// timeout.
    /// </summary>
    ForgetLeader = 23,

    /// <summary>
    /// Asks another peer for the latest epoch and storage write that it has seen from the sender. The sender uses the
    /// response to detect a rollback of the sender's own database. The replica handles this message, and the Raft core
    /// never receives it.
    /// </summary>
    StorageQuestion = 64,

    /// <summary>
    /// The response to <see cref="StorageQuestion"/>. The replica handles this message, and the Raft core never
    /// receives it.
    /// </summary>
    StorageAnswer = 65,
}
