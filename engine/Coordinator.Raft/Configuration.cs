using Coordinator.Raft.Quorum;

namespace Coordinator.Raft;

/// <summary>The members of a group and their roles. This type is immutable.</summary>
/// <remarks>
/// A learner is never a voter in either half. A staged learner (<see cref="LearnersNext"/>) is always a voter in the
/// outgoing half. Staged learners and <see cref="AutoLeave"/> occur only in a joint configuration.
/// </remarks>
public sealed record Configuration
{
    public static Configuration Empty { get; } = new();

    public JointConfig Voters { get; init; } = JointConfig.Empty;

    public MajorityConfig Learners { get; init; } = MajorityConfig.Empty;

    /// <summary>
    /// Voters of the outgoing half that become learners when the joint configuration is left. They are staged here
    /// because they still vote until then, and a peer cannot be both a voter and a learner.
    /// </summary>
    public MajorityConfig LearnersNext { get; init; } = MajorityConfig.Empty;

    /// <summary>Whether the leader automatically leaves this joint configuration.</summary>
    public bool AutoLeave { get; init; }

    public bool IsJoint => Voters.IsJoint;

    /// <summary>Returns whether a peer is a voter in either half or a learner.</summary>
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
