using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Grains;

/// <summary>
/// What this process knows of a group at one moment: the status of its own peers, and what other silos have reported of
/// theirs. Invariant: once <see cref="HasLeft"/> is true of a peer it stays true.
/// </summary>
internal sealed class GroupView
{
    /// <summary>A voter that is further behind, in entries, does not count as caught up.</summary>
    internal const long LagMax = 10_000;

    private readonly GroupFact[] _facts;

    private GroupView(int group, GroupFact[] here, IEnumerable<GroupFact> elsewhere, ReplicaStatus? local)
    {
        GroupFact[] facts = [.. here, .. elsewhere];
        Group = group;
        _facts = facts;
        Here = here;
        Local = local;
        // The peer that has applied most knows the latest membership.
        GroupFact? best = facts.Where(fact => fact.Members.Count > 0)
            .OrderByDescending(fact => (PeerStatusReport.Runs(fact), fact.AppliedIndex)).FirstOrDefault();
        Members = best is null ? [] : [.. best.Members];
        GroupFact? leader = facts.Where(PeerStatusReport.Leads).MaxBy(fact => fact.Term);
        HeldBackUntilMs = leader?.HeldBackUntilMs ?? 0;
        bool isLocalLater = local is { Service: ServiceState.Running, Leader.IsNone: false }
            && local.Term.Value >= (leader?.Term ?? 0);
        Leader = isLocalLater ? local!.Leader : new PeerId(leader?.PeerId ?? 0);
        Term = Math.Max(local?.Term.Value ?? 0, leader?.Term ?? 0);
        CommitIndex = Math.Max(local?.CommitIndex ?? 0, leader?.CommitIndex ?? 0);
    }

    public int Group { get; }

    /// <summary>Of the peer here that knows most; null: no peer runs here.</summary>
    public ReplicaStatus? Local { get; }

    /// <summary>Empty: no peer that is heard of knows them.</summary>
    public IReadOnlyList<MemberFact> Members { get; }

    /// <summary>None: no leader is known.</summary>
    public PeerId Leader { get; }

    public long Term { get; }

    public long CommitIndex { get; }

    /// <summary>In Unix time; 0: it grants, or no leader is heard.</summary>
    public long HeldBackUntilMs { get; }

    /// <summary>0: no peer that is heard of knows it.</summary>
    public int FeatureLevel => _facts.Select(fact => fact.FeatureLevel).DefaultIfEmpty().Max();

    /// <summary>
    /// The level that its members speak for: the group's own, or what the leader says that all of them support.
    /// </summary>
    public int PossibleLevel => Math.Max(
        FeatureLevel, _facts.Where(PeerStatusReport.Leads).MaxBy(fact => fact.Term)?.PossibleLevel ?? 0);

    /// <summary>Whether the previous release could still serve the group.</summary>
    public bool CanGoBack => FeatureLevel is > 0 and <= FeatureLevels.KnownBefore;

    public IReadOnlyList<GroupFact> Facts => _facts;

    /// <summary>Of the peers in this process.</summary>
    public IReadOnlyList<GroupFact> Here { get; }

    public static GroupView Of(int group, IEnumerable<PeerLoop> peers, OtherSilos? others)
    {
        List<GroupFact> facts = [];
        List<ReplicaStatus> statuses = [];
        ReplicaStatus? local = null;
        foreach (PeerLoop peer in peers.OrderBy(peer => peer.Peer))
        {
            ReplicaStatus status = peer.Status;
            statuses.Add(status);
            facts.Add(PeerStatusReport.Of(group, peer, status));
            if (local is null || Rank(status).CompareTo(Rank(local)) > 0)
                local = status;
        }
        var view = new GroupView(group, [.. facts], others?.Facts ?? [], local);
        // Of the same moment as the members that the leader's fact lists.
        if (SettledOf(statuses) is { } leader)
            facts[statuses.IndexOf(leader)].DeparturesKnown = view.AreDeparturesKnown(leader);
        return view;
    }

    /// <summary>Of peers here, the leader that <see cref="HostedGroup.SettledLeader"/> is; null: none.</summary>
    public static ReplicaStatus? SettledOf(IEnumerable<ReplicaStatus> statuses) => statuses
        .OrderByDescending(status => status.Term)
        .FirstOrDefault(status => status.IsReady && status.AppliedIndex >= status.CommitIndex);

    /// <summary>What is reported of a member; null: nothing.</summary>
    public GroupFact? FactOf(MemberFact member) =>
        _facts.FirstOrDefault(fact => fact.PeerId == member.PeerId && fact.StorageId == member.StorageId);

    public GroupFact? FactOf(PeerRecord member) => _facts.FirstOrDefault(fact =>
        fact.PeerId == member.Id.Value && fact.StorageId.Span.SequenceEqual(member.StorageId.ToByteArray()));

    /// <summary>
    /// Whether the peer is no member, can never become one again (rule 1), and most voters have stored that. A peer that is
    /// yet to be proposed has an id that the group has not given out, and has not left.
    /// </summary>
    /// <param name="storageId">Null: whatever storage has the id.</param>
    public bool HasLeft(PeerId peer, Guid? storageId)
    {
        ByteString? storage = storageId is { } id ? ByteString.CopyFrom(id.ToByteArray()) : null;
        return _facts.Any(fact => fact.DeparturesKnown && fact.NextPeerId > peer.Value
            && !fact.Members.Any(member => member.PeerId == peer.Value && (storage is null || member.StorageId == storage)));
    }

    /// <summary>
    /// Whether most voters have stored the latest membership. Until then a voter that restarts may still need the vote of a
    /// peer that has left.
    /// </summary>
    private bool AreDeparturesKnown(ReplicaStatus leader)
    {
        GroupMembership membership = leader.Membership;
        return membership.ConfState.VotersOutgoing.Count == 0
            && membership.ConfState.Voters.Count(
                voter => membership.Find(voter) is { } one && FactOf(one)?.StoredCommitIndex >= leader.MembershipIndex)
                > membership.ConfState.Voters.Count / 2;
    }

    /// <summary>
    /// Whether the group would have a quorum with these voters: most of them are reached, run and have caught up.
    /// </summary>
    public bool WouldServe(IReadOnlyCollection<PeerId> voters) =>
        Members.Count(member => voters.Contains(new PeerId(member.PeerId)) && HasCaughtUp(member)) > voters.Count / 2;

    /// <summary>There is a leader, all members have caught up, and no membership change is open.</summary>
    public bool IsCalm => !Leader.IsNone && AllCaughtUp && !Members.Any(member => member.Outgoing);

    /// <summary>All members are known, reached, run and have caught up.</summary>
    public bool AllCaughtUp => Members.Count > 0 && Members.All(HasCaughtUp);

    /// <summary>A joint configuration needs a quorum of both halves: the half that is worse off counts.</summary>
    public (int Voters, int CaughtUp) Voters()
    {
        (int, int) coming = Half(member => member.Voter), going = Half(member => member.Outgoing);
        return going.Item1 > 0 && FailuresTolerated(going) < FailuresTolerated(coming) ? going : coming;
    }

    public static int FailuresTolerated((int Voters, int CaughtUp) half) =>
        Math.Max(0, half.CaughtUp - ((half.Voters / 2) + 1));

    /// <summary>Orders peers by how much they know.</summary>
    public static (bool, Term, long) Rank(ReplicaStatus status) =>
        (status.Service == ServiceState.Running, status.Term, status.AppliedIndex);

    private (int Voters, int CaughtUp) Half(Func<MemberFact, bool> votes)
    {
        MemberFact[] voters = [.. Members.Where(votes)];
        return (voters.Length, voters.Count(HasCaughtUp));
    }

    private bool HasCaughtUp(MemberFact member) => FactOf(member) is { } fact
        && PeerStatusReport.Runs(fact) && fact.LastIndex >= CommitIndex - LagMax;
}
