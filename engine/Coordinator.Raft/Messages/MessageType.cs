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
    /// The response to <see cref="App"/>. It either confirms a match up to Index, or rejects the append with a hint
    /// where the logs may match.
    /// </summary>
    AppResp = 4,

    /// <summary>RequestVote (Raft §5.2). Index and LogTerm identify the candidate's last entry.</summary>
    Vote = 5,
    VoteResp = 6,

    /// <summary>InstallSnapshot (Raft §7).</summary>
    Snap = 7,
    Heartbeat = 8,
    HeartbeatResp = 9,

    /// <summary>A local message that reports that the last message to the peer in From was not delivered.</summary>
    Unreachable = 10,

    /// <summary>A local message that reports the outcome of sending a snapshot to the peer in From.</summary>
    SnapStatus = 11,

    /// <summary>A local message that makes the leader check whether a quorum has responded recently.</summary>
    CheckQuorum = 12,

    /// <summary>A request to transfer leadership to the peer in From.</summary>
    TransferLeader = 13,

    /// <summary>The leader's instruction to its successor to campaign immediately.</summary>
    TimeoutNow = 14,
    ReadIndex = 15,
    ReadIndexResp = 16,

    /// <summary>Asks whether the recipient would grant its vote, without changing any term (thesis §9.6).</summary>
    PreVote = 17,
    PreVoteResp = 18,

    /// <summary>Instructs the local durable log to write and then deliver the message's Responses.</summary>
    StorageAppend = 19,
    StorageAppendResp = 20,

    /// <summary>Instructs the local state machine to apply entries and then deliver the message's Responses.</summary>
    StorageApply = 21,
    StorageApplyResp = 22,

    /// <summary>Makes a follower forget its leader, so that it can grant votes within the lease.</summary>
    ForgetLeader = 23,

    /// <summary>
    /// Asks another peer how far it has seen the sender's storage advance. The driver handles this message, and the
    /// core never receives it.
    /// </summary>
    StorageQuestion = 64,

    /// <summary>The response to <see cref="StorageQuestion"/>. The core never receives it.</summary>
    StorageAnswer = 65,
}
