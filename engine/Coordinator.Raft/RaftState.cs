namespace Coordinator.Raft;

/// <summary>
/// The role of a peer (Raft §5.1). A pre-candidate checks that it could win before it raises the term (thesis §9.6).
/// </summary>
public enum RaftState : byte
{
    Follower,
    Candidate,
    Leader,
    PreCandidate,
}
