using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Grains;

/// <summary>A member that no silo reports.</summary>
/// <param name="State">"lost": nothing is stored of it any more, and it does not come back. Otherwise "unknown".</param>
/// <param name="Detail">Why it is silent, and what to do.</param>
internal readonly record struct AbsentPeer(string State, string Detail)
{
    public static AbsentPeer Unknown(string detail) => new("unknown", detail);

    public static AbsentPeer Lost(string detail) => new("lost", detail);
}

/// <summary>Describes a group for operators and for the status page, from what is known of it here.</summary>
internal static class GroupDescriptions
{
    /// <param name="silos">The others, whether they have a peer or not.</param>
    /// <param name="absent">What is known of a member that no silo reports.</param>
    public static GroupDescription Of(GroupView view, IReadOnlyList<SiloLevel> silos, Func<MemberFact, AbsentPeer> absent)
    {
        (int voters, int caughtUp) = view.Voters();
        var description = new GroupDescription
        {
            Group = view.Group,
            LeaderPeerId = view.Leader.Value,
            Term = view.Term,
            CommitIndex = view.CommitIndex,
            Revision = view.Local?.Revision ?? 0,
            Sessions = view.Local?.Sessions ?? 0,
            FeatureLevel = view.FeatureLevel,
            PossibleLevel = UpgradeReadiness.PossibleLevel(view, silos),
            CanGoBack = view.CanGoBack,
            HeldBackUntilMs = view.HeldBackUntilMs,
            FailuresTolerated = GroupView.FailuresTolerated((voters, caughtUp)),
            Voters = voters,
            VotersCaughtUp = caughtUp,
        };
        foreach (MemberFact member in view.Members)
            description.Peers.Add(Of(member, view.FactOf(member), absent));
        return description;
    }

    /// <param name="others">Null: the embedded host.</param>
    /// <inheritdoc cref="Of(GroupView, IReadOnlyList{SiloLevel}, Func{MemberFact, AbsentPeer})"/>
    public static GroupStatus StatusOf(
        GroupView view, OtherSilos? others, IReadOnlyList<SiloLevel> silos, Func<MemberFact, AbsentPeer> absent, string? notice)
    {
        (int voters, int caughtUp) = view.Voters();
        IEnumerable<PeerStatus> members = view.Members.Select(member => Of(member, view, others, absent));
        // A peer that has yet to join, or is about to go, is nobody's member; before anybody knows the members, all are.
        IEnumerable<PeerStatus> more = view.Facts
            .Where(fact => !view.Members.Any(member => view.FactOf(member) == fact))
            .Select(fact => From(fact) with { Silo = others?.SiloOrOwn(PeerStatusReport.IdOf(fact)) });
        return new GroupStatus(
            view.Group, view.Leader.Value, view.Term, view.CommitIndex, view.Local?.Revision ?? 0,
            view.Local?.Sessions ?? 0, [.. members.Concat(more).OrderBy(peer => peer.PeerId)])
        {
            FailuresTolerated = GroupView.FailuresTolerated((voters, caughtUp)),
            Voters = voters,
            VotersCaughtUp = caughtUp,
            Upgrade = view.FeatureLevel == 0
                ? null
                : new UpgradeStatus(view.FeatureLevel, UpgradeReadiness.PossibleLevel(view, silos), view.CanGoBack),
            HeldBackUntil = view.HeldBackUntilMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(view.HeldBackUntilMs),
            Silos = others?.Describe() ?? [],
            Notice = notice,
        };
    }

    /// <returns>"leader", "follower", "candidate", "comparing", "suspended", "quarantined" or "stopped".</returns>
    public static string StateOf(ReplicaStatus status) => (status.Service, status.Role) switch
    {
        (ServiceState.Comparing, _) => "comparing",
        (ServiceState.Suspended, _) => "suspended",
        (ServiceState.Quarantined, _) => "quarantined",
        (ServiceState.Stopped, _) => "stopped",
        (_, RaftState.Leader) => "leader",
        (_, RaftState.Candidate or RaftState.PreCandidate) => "candidate",
        _ => "follower",
    };

    private static PeerDescription Of(MemberFact member, GroupFact? fact, Func<MemberFact, AbsentPeer> absent)
    {
        (string state, string detail) = fact is null ? absent(member) : new AbsentPeer(fact.State, fact.Detail);
        return new PeerDescription
        {
            PeerId = member.PeerId,
            Role = member.Voter ? "voter" : "learner",
            // Its role says already that it learns.
            State = state == "learner" ? "follower" : state,
            Silo = member.Silo,
            AppliedIndex = fact?.AppliedIndex ?? 0,
            LastIndex = fact?.LastIndex ?? 0,
            Detail = detail,
        };
    }

    private static PeerStatus Of(MemberFact member, GroupView view, OtherSilos? others, Func<MemberFact, AbsentPeer> absent)
    {
        PeerStatus status;
        if (view.FactOf(member) is { } fact)
        {
            status = From(fact);
        }
        else
        {
            (string state, string detail) = absent(member);
            status = new PeerStatus(member.PeerId, state, 0, 0, 0, 0, 0, 0, detail);
        }
        return others is null ? status : status with { Silo = member.Silo };
    }

    private static PeerStatus From(GroupFact fact) => new(
        fact.PeerId, fact.State, fact.Epoch, fact.Term, fact.LastIndex, fact.CommitIndex, fact.AppliedIndex,
        fact.SnapshotIndex, fact.Detail.Length > 0 ? fact.Detail : null);
}
