using Coordinator.Raft.Quorum;
using Coordinator.Raft.Tracker;

namespace Coordinator.Raft.Membership;

/// <summary>
/// Computes the configuration that results from a membership change, without modifying the progress tracker. A change
/// either takes effect directly, enters a joint configuration or leaves a joint configuration (Raft §6). The result is
/// either a valid configuration or a rejection.
/// </summary>
internal readonly struct MembershipChanger(ProgressTracker tracker, long lastIndex)
{
    /// <summary>
    /// Computes the configuration that results from a membership change, or the reason why the change is rejected.
    /// </summary>
    public MembershipChangeResult Apply(ConfChangeV2 change) =>
        change.LeavesJoint ? LeaveJoint()
        : change.EntersJoint ? EnterJoint(change.AutoLeaves, change.Changes)
        : Simple(change.Changes);

    /// <summary>Applies changes directly, without a joint configuration. At most one voter can change.</summary>
    public MembershipChangeResult Simple(IReadOnlyList<ConfChangeSingle> changes)
    {
        if (tracker.Configuration.IsJoint)
        {
            return MembershipChangeRejectionReason.SimpleWhileJoint;
        }

        MembershipDraft draft = Changed(changes);
        if (draft.Incoming.IsEmpty)
        {
            return MembershipChangeRejectionReason.RemovesAllVoters;
        }

        MajorityConfig before = tracker.Configuration.Voters.Incoming;
        return CountMissing(before, draft.Incoming) + CountMissing(draft.Incoming, before) > 1
            ? MembershipChangeRejectionReason.SeveralVotersAtOnce
            : Checked(draft);
    }

    /// <summary>
    /// Enters a joint configuration. The current voters become the outgoing voter set. The incoming voter set is the
    /// current voters with <paramref name="changes"/> applied.
    /// </summary>
    public MembershipChangeResult EnterJoint(bool autoLeave, IReadOnlyList<ConfChangeSingle> changes)
    {
        if (tracker.Configuration.IsJoint)
        {
            return MembershipChangeRejectionReason.AlreadyJoint;
        }

        if (tracker.Configuration.Voters.Incoming.IsEmpty)
        {
            return MembershipChangeRejectionReason.NoVoterToJoin;
        }

        MembershipDraft draft = Changed(changes, joint: true);
        draft.AutoLeave = autoLeave;
        return draft.Incoming.IsEmpty ? MembershipChangeRejectionReason.RemovesAllVoters : Checked(draft);
    }

    /// <summary>Leaves a joint configuration, so that only the incoming (new) voters form quorums.</summary>
    public MembershipChangeResult LeaveJoint()
    {
        if (!tracker.Configuration.IsJoint)
        {
            return MembershipChangeRejectionReason.NotJoint;
        }

        MembershipDraft draft = new(tracker, lastIndex);
        draft.LeaveJoint();
        return Checked(draft);
    }

    /// <summary>
    /// Builds the configuration that a <see cref="ConfState"/> describes, and creates a new replication progress record
    /// for every peer. The progress tracker must not contain any peers yet.
    /// </summary>
    public MembershipChangeResult Restore(ConfState state)
    {
        MembershipDraft draft = new(tracker, lastIndex);
        ApplyAll(draft, state.VotersOutgoing, ConfChangeType.AddNode);
        if (state.VotersOutgoing.Count > 0)
        {
            draft.CopyIncomingToOutgoing();
        }

        ApplyAll(draft, state.VotersOutgoing, ConfChangeType.RemoveNode);
        ApplyAll(draft, state.Voters, ConfChangeType.AddNode);
        ApplyAll(draft, state.Learners, ConfChangeType.AddLearnerNode);
        ApplyAll(draft, state.LearnersNext, ConfChangeType.AddLearnerNode);
        draft.AutoLeave = state.AutoLeave;
        MembershipChangeResult.Changed restored = Checked(draft);
        Invariant.Require(
            IsSame(restored.Configuration, state), $"the stored membership is inconsistent: {restored.Configuration}");
        return restored;
    }

    private static bool IsSame(Configuration configuration, ConfState state) =>
        configuration.Voters.Incoming.Equals(MajorityConfig.From(state.Voters))
        && configuration.Voters.Outgoing.Equals(MajorityConfig.From(state.VotersOutgoing))
        && configuration.Learners.Equals(MajorityConfig.From(state.Learners))
        && configuration.LearnersNext.Equals(MajorityConfig.From(state.LearnersNext));

    private static void ApplyAll(MembershipDraft draft, IReadOnlyList<PeerId> peers, ConfChangeType type)
    {
        foreach (PeerId peer in peers)
        {
            draft.Apply(new ConfChangeSingle(type, peer));
        }
    }

    private static int CountMissing(MajorityConfig of, MajorityConfig from)
    {
        int missing = 0;
        foreach (PeerId id in of)
        {
            missing += from.Contains(id) ? 0 : 1;
        }

        return missing;
    }

    private static MembershipChangeResult.Changed Checked(MembershipDraft draft)
    {
        Configuration configuration = draft.ToConfiguration();
        MembershipRules.Require(configuration, draft.Peers);
        return new MembershipChangeResult.Changed(configuration, draft.Peers);
    }

    private MembershipDraft Changed(IReadOnlyList<ConfChangeSingle> changes, bool joint = false)
    {
        MembershipDraft draft = new(tracker, lastIndex);
        if (joint)
        {
            draft.CopyIncomingToOutgoing();
        }

        foreach (ConfChangeSingle change in changes)
        {
            draft.Apply(change);
        }

        return draft;
    }
}
