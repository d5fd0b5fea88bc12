namespace Coordinator.Raft.Membership;

/// <summary>The reason why a change cannot be applied to a configuration.</summary>
internal enum MembershipChangeRejectionReason : byte
{
    None,

    /// <summary>The change would enter a joint configuration, but the configuration is already joint.</summary>
    AlreadyJoint,
    NotJoint,
    SimpleWhileJoint,

    /// <summary>
    /// The configuration has no voters, so it cannot enter a joint configuration. The first voter must be added by a
    /// direct change.
    /// </summary>
    NoVoterToJoin,
    RemovesAllVoters,

    /// <summary>
    /// A direct change would add or remove more than one voter. Majorities of the old and new voters are guaranteed to
    /// overlap only if the sets differ by at most one voter (thesis §4.1).
    /// </summary>
    SeveralVotersAtOnce,
}
