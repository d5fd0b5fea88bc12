using Coordinator.Raft.Quorum;

namespace Coordinator.Raft;

/// <summary>The members of a Raft group and their roles. This type is immutable.</summary>
/// <remarks>
/// During a joint membership change, there are two sets of voters: incoming (new) and outgoing (old). A learner is in
/// neither set. A peer in <see cref="LearnersNext"/> is always an outgoing voter. <see cref="LearnersNext"/> and
/// <see cref="AutoLeave"/> are set only in a joint configuration.
/// </remarks>
public sealed record Configuration
{
    public static Configuration Empty { get; } = new();

    public JointConfig Voters { get; init; } = JointConfig.Empty;

    public MajorityConfig Learners { get; init; } = MajorityConfig.Empty;

    /// <summary>
    /// The voters of the old configuration that become learners when the joint membership change completes. They are
    /// listed separately because they still vote until then, and a peer cannot be both a voter and a learner.
    /// </summary>
    public MajorityConfig LearnersNext { get; init; } = MajorityConfig.Empty;

    /// <summary>
    /// Whether the leader automatically proposes the final configuration after this joint configuration has been
    /// applied.
    /// </summary>
    public bool AutoLeave { get; init; }

    public bool IsJoint => Voters.IsJoint;

    /// <summary>Returns whether a peer is a learner, or a voter in the new or the old configuration.</summary>
    public bool Contains(PeerId id) => Voters.Contains(id) || Learners.Contains(id);

    public ConfState ToConfState() => new()
    {
        Voters = Voters.Incoming,
        VotersOutgoing = Voters.Outgoing,
        Learners = Learners,
        LearnersNext = LearnersNext,
        AutoLeave = AutoLeave,
    };

    public override string ToString() =>
        $"voters={Voters}"
        + (Learners.IsEmpty ? "" : $" learners={Learners}")
        + (LearnersNext.IsEmpty ? "" : $" learners_next={LearnersNext}")
        + (AutoLeave ? " autoleave" : "");
}
