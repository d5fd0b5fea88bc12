namespace Coordinator.Raft.Membership;

/// <summary>The reason why a change cannot be applied to a configuration.</summary>
internal enum MembershipRefusal : byte
{
    None,

    /// <summary>The current joint configuration must be left before another is entered.</summary>
    AlreadyJoint,
    NotJoint,
    SimpleWhileJoint,

    /// <summary>An empty configuration must get its first voter through a simple change.</summary>
    NoVoterToJoin,
    RemovesAllVoters,

    /// <summary>
    /// Majorities of the old and new voters are guaranteed to overlap only if the sets differ by at most one voter
    /// (thesis §4.1).
    /// </summary>
    SeveralVotersAtOnce,
}
