using Coordinator.Raft.Membership;
using Coordinator.Raft.Tracker;

namespace Coordinator.Raft;

/// <summary>
/// The membership of a group. The configuration is joint while <see cref="VotersOutgoing"/> is not empty (Raft §6).
/// </summary>
public sealed record ConfState
{
    public IReadOnlyList<PeerId> Voters { get; init; } = [];
    public IReadOnlyList<PeerId> Learners { get; init; } = [];

    /// <summary>
    /// The voters of the old configuration while a joint membership change is in progress. The list is empty otherwise.
    /// </summary>
    public IReadOnlyList<PeerId> VotersOutgoing { get; init; } = [];

    /// <summary>
    /// The voters of the old configuration that become learners when the joint membership change completes.
    /// </summary>
    public IReadOnlyList<PeerId> LearnersNext { get; init; } = [];

    /// <summary>
    /// Whether the leader automatically completes a joint membership change, by proposing the final configuration after
    /// the joint configuration has been applied.
    /// </summary>
    public bool AutoLeave { get; init; }

    /// <summary>
    /// Returns whether a peer is a learner, or a voter in the new or the old configuration. This includes the peers in
    /// <see cref="LearnersNext"/>, which are voters in the old configuration.
    /// </summary>
    public bool Contains(PeerId id) =>
        Voters.Contains(id) || VotersOutgoing.Contains(id) || Learners.Contains(id);

    /// <summary>
    /// Returns the membership that results from a change. This is for callers that track memberships outside the log.
    /// </summary>
    /// <returns>
    /// The new membership, or <see langword="null"/> if the change cannot be applied. In that case,
    /// <paramref name="refusal"/> contains the reason.
    /// </returns>
    /// <exception cref="RaftInvariantException">This membership is inconsistent.</exception>
    public ConfState? TryApply(ConfChangeV2 change, out string? refusal)
    {
        ArgumentNullException.ThrowIfNull(change);
        var tracker = new ProgressTracker(maxInflightMessages: 1, maxInflightBytes: 0);
        if (new MembershipChanger(tracker, lastIndex: 0).Restore(this) is MembershipChangeResult.Changed present)
            tracker.Switch(present.Configuration, present.Peers);
        MembershipChangeResult outcome = new MembershipChanger(tracker, lastIndex: 0).Apply(change);
        refusal = (outcome as MembershipChangeResult.Rejected)?.Reason.ToString();
        return (outcome as MembershipChangeResult.Changed)?.Configuration.ToConfState();
    }

    public bool Equals(ConfState? other) =>
        other is not null
        && AutoLeave == other.AutoLeave
        && Voters.SequenceEqual(other.Voters)
        && Learners.SequenceEqual(other.Learners)
        && VotersOutgoing.SequenceEqual(other.VotersOutgoing)
        && LearnersNext.SequenceEqual(other.LearnersNext);

    public override int GetHashCode() => Voters.Count;
}
