namespace Coordinator.Raft;

/// <summary>Classifies Raft message types as local messages or responses.</summary>
public static class MessageTypes
{
    /// <summary>
    /// Returns whether a peer creates this type only for itself or its storage. Such a message must never be accepted
    /// from the network.
    /// </summary>
    public static bool IsLocal(this MessageType type) => type
        is MessageType.Hup
        or MessageType.Beat
        or MessageType.Unreachable
        or MessageType.SnapStatus
        or MessageType.CheckQuorum
        or MessageType.StorageAppend
        or MessageType.StorageAppendResp
        or MessageType.StorageApply
        or MessageType.StorageApplyResp;

    /// <summary>
    /// Returns whether this message type is a response. Raft ignores responses from peers that are not in its
    /// configuration.
    /// </summary>
    public static bool IsResponse(this MessageType type) => type
        is MessageType.AppResp
        or MessageType.VoteResp
        or MessageType.HeartbeatResp
        or MessageType.Unreachable
        or MessageType.ReadIndexResp
        or MessageType.PreVoteResp
        or MessageType.StorageAppendResp
        or MessageType.StorageApplyResp;
}
