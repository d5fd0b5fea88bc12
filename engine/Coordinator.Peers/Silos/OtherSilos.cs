using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// What the other silos of the cluster have reported of themselves and of their peers of one group. Thread-safe. Invariant:
/// what a silo has reported is forgotten when its link ends.
/// </summary>
/// <param name="siloOf">The silo of a member; null: the one that the membership names.</param>
internal sealed class OtherSilos(
    string own, IReadOnlyList<ClusterMember> members, int group, ClusterTransport transport,
    Func<PeerRecord, string>? siloOf = null)
{
    private readonly ConcurrentDictionary<string, ToldFacts> _facts = new(StringComparer.Ordinal);
    private volatile ListedSilos _listed = new(own, members);

    public IReadOnlyList<string> Ids => _listed.Ids;

    /// <summary>What the others have reported of their peers.</summary>
    public IEnumerable<GroupFact> Facts => Ids.SelectMany(FactsOf);

    /// <summary>Reports of silos of another cluster do not count. Empty: not known yet.</summary>
    public Guid ClusterId { get; set; }

    public string UrlOf(string silo) => _listed.Urls.GetValueOrDefault(silo, "");

    /// <summary>Of the list that this silo is configured with, itself included.</summary>
    public bool IsListed(string silo) => _listed.Urls.ContainsKey(silo);

    /// <summary>Replaces the list of configured silos.</summary>
    public void List(IReadOnlyList<ClusterMember> members) => _listed = new ListedSilos(own, members);

    public bool IsUp(string silo) => transport.IsUp(silo);

    /// <summary>Takes in what a silo has reported of itself.</summary>
    /// <param name="own">Its peers of this group; null: as reported before.</param>
    public void Update(string silo, SiloFacts facts, GroupFact[]? own)
    {
        own = own is null ? _facts.GetValueOrDefault(silo).Own ?? [] : [.. own.Where(fact => fact.PeerId != 0)];
        _facts[silo] = Of(facts, own);
    }

    /// <summary>Whether the silo reports anything new of itself, apart from its peers.</summary>
    public bool IsChanged(string silo, SiloFacts facts) =>
        !_facts.TryGetValue(silo, out ToldFacts told) || told != Of(facts, told.Own);

    public void Forget(string silo) => _facts.TryRemove(silo, out _);

    public bool IsStopping(string silo) => _facts.GetValueOrDefault(silo).Stopping;

    /// <summary>Whether it has reported that it runs all peers in its database.</summary>
    public bool RunsAll(string silo) => IsUp(silo) && _facts.GetValueOrDefault(silo) is { AllRun: true, Stopping: false } told
        && told.ClusterId == ClusterId;

    /// <summary>Of those that are reached.</summary>
    public IReadOnlyList<SiloLevel> SupportedLevels() =>
        [.. Ids.Where(IsUp).Select(silo => new SiloLevel(silo, _facts.GetValueOrDefault(silo).SupportedLevel))];

    /// <inheritdoc cref="IPeerHost.GetSecretKeys"/>
    public IReadOnlyList<SiloSecretKey> SecretKeys() =>
        [.. Ids.Where(IsUp).Select(silo => new SiloSecretKey(silo, _facts.GetValueOrDefault(silo).SecretKey)).Where(told => told.Key != 0)];

    /// <summary>The silo that has reported this peer; null: none has.</summary>
    public string? SiloOf(PeerId peer) =>
        Ids.FirstOrDefault(silo => FactsOf(silo).Any(fact => fact.PeerId == peer.Value));

    public string SiloOf(PeerRecord member) => siloOf?.Invoke(member) ?? member.Silo;

    /// <summary>The silo that has reported this peer; otherwise this silo.</summary>
    public string SiloOrOwn(PeerId peer) => SiloOf(peer) ?? own;

    /// <summary>The PostgreSQL server that stores a running peer; null: no silo reports it.</summary>
    public string? ServerOf(PeerId peer) => Ids
        .Where(silo => FactsOf(silo).Any(fact => fact.PeerId == peer.Value && PeerStatusReport.Runs(fact)))
        .Select(silo => NameOf(_facts.GetValueOrDefault(silo).Server))
        .FirstOrDefault();

    /// <summary>Null: not known.</summary>
    public static string? NameOf(long server) => server == 0 ? null : $"{server}";

    /// <summary>
    /// The other silo that the leader is on, by the latest term with a known leader. Null: there is none, it is on this
    /// silo, or its silo is not reached.
    /// </summary>
    /// <param name="local">Of the peer here that knows most; null: there is none.</param>
    public string? LeadersSilo(ReplicaStatus? local)
    {
        (long Term, string Silo) best = (0, "");
        if (local is { Service: ServiceState.Running } && local.Membership.Find(local.Leader) is { } leader)
            best = (local.Term.Value, SiloOf(leader));
        foreach (string silo in Ids)
        {
            foreach (GroupFact fact in FactsOf(silo))
            {
                // Only the leader's own report counts: its followers may hear of it a moment later.
                if (fact.LeaderPeerId == fact.PeerId && fact.Term > best.Term)
                    best = (fact.Term, silo);
            }
        }
        return best.Silo.Length > 0 && best.Silo != own && IsUp(best.Silo) ? best.Silo : null;
    }

    /// <summary>Whether a leader on that silo has reported that it can serve.</summary>
    public bool Serves(string silo) => FactsOf(silo).Any(fact => fact.Serves);

    public Task<ForwardedAnswer> AskAsync(string silo, ForwardedRequest request, CancellationToken abandoned)
    {
        request.Group = group;
        return transport.AskAsync(silo, request, abandoned);
    }

    public IReadOnlyList<SiloStatus> Describe() => [.. _listed.Members.Select(member => new SiloStatus(
        member.SiloId, member.Url,
        member.SiloId == own ? "self" : IsUp(member.SiloId) ? "up" : "down")
    {
        Report = _facts.GetValueOrDefault(member.SiloId).Report,
    })];

    private static ToldFacts Of(SiloFacts facts, GroupFact[] own) => new(
        facts.ClusterId.Length == 16 ? new Guid(facts.ClusterId.Span) : Guid.Empty, facts.Stopping, facts.AllRun, facts.Server, facts.SupportedLevel,
        facts.SecretKey, facts.Report, own);

    private GroupFact[] FactsOf(string silo) =>
        _facts.TryGetValue(silo, out ToldFacts told) && (ClusterId == Guid.Empty || told.ClusterId == ClusterId) ? told.Own : [];

    /// <param name="Own">Of the peers of this group there.</param>
    private readonly record struct ToldFacts(Guid ClusterId, bool Stopping, bool AllRun, long Server, int SupportedLevel, uint SecretKey, SiloReport? Report, GroupFact[] Own);

    private sealed class ListedSilos(string own, IReadOnlyList<ClusterMember> members)
    {
        public IReadOnlyList<ClusterMember> Members { get; } = members;

        public Dictionary<string, string> Urls { get; } =
            members.ToDictionary(member => member.SiloId, member => member.Url, StringComparer.Ordinal);

        public IReadOnlyList<string> Ids { get; } =
            [.. members.Select(member => member.SiloId).Where(id => id != own).Order(StringComparer.Ordinal)];
    }
}
