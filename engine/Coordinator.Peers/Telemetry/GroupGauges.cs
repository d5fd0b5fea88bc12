using System.Diagnostics.Metrics;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Grains;

/// <summary>
/// What the groups and peers of this process are like at the moment when somebody looks. Invariants: nothing is kept or
/// counted for it but late jobs and long waits; and what a group has is told by the silo that leads it alone, so that the silos' sum is the cluster's.
/// </summary>
internal sealed class GroupGauges : IDisposable
{
    private const string GroupTag = "coordinator.group";

    private readonly Meter _meter = new(PeerMetrics.MeterName);
    private readonly IReadOnlyList<HostedGroup> _groups;

    public GroupGauges(IReadOnlyList<HostedGroup> groups, TimeProvider time)
    {
        _groups = groups;
        OfPeers("coordinator.peer.running", "{peer}", "1: the peer takes part in its group; 0: it is comparing, suspended, quarantined or stopped.",
            peer => peer.Service == ServiceState.Running ? 1 : 0);
        OfPeers("coordinator.peer.leader", "{leader}", "1: the peer leads its group.",
            peer => peer is { Service: ServiceState.Running, Role: RaftState.Leader } ? 1 : 0);
        OfPeers("coordinator.peer.term", "{term}", "The term that the peer is in.", peer => peer.Term.Value);
        OfPeers("coordinator.peer.commit.lag", "{entry}", "Entries of the peer's log that it does not know to be on a majority's disks.",
            peer => peer.LastIndex - peer.CommitIndex);
        OfPeers("coordinator.peer.apply.lag", "{entry}", "Committed entries that the peer has not applied yet.",
            peer => peer.CommitIndex - peer.AppliedIndex);

        _meter.CreateObservableGauge("coordinator.group.ready",
            () => _groups.Select(group => new Measurement<int>(group.Gateway.IsReady ? 1 : 0, Of(group))), "{group}",
            "1: this silo would serve a linearizable request to the group now.");
        OfGroups("coordinator.group.failures_tolerated", "{voter}", "How many of the voters that have caught up may be lost now with a quorum left.",
            (group, _) => GroupView.FailuresTolerated(group.View().Voters()));
        OfGroups("coordinator.group.grants_held_back", "s", "For how long the group grants nothing more, since it was restored.",
            (_, leader) => Math.Max(0, leader.HeldBackUntilMs - time.GetUtcNow().ToUnixTimeMilliseconds()) / 1000);
        OfGroups("coordinator.group.sessions", "{session}", "Sessions of clients.", (_, leader) => leader.Sessions);
        OfGroups("coordinator.group.holdings", "{holding}", "Locks, permits, elections and leases that are held.", (_, leader) => leader.Holdings);
        OfGroups("coordinator.group.waiters", "{waiter}", "Requests that wait for somebody to let go.", (_, leader) => leader.Waiters);
        OfLeaders("coordinator.group.deadlocked", "{session}", "Sessions that have waited for each other for a minute, counted once a minute.",
            group => group.LongWaits()?.Deadlocked);
        OfLeaders("coordinator.group.longest_wait", "s", "How long somebody has waited for anything but an election, looked at once a minute.",
            group => group.LongWaits()?.LongestUs / 1_000_000);
        OfLeaders("coordinator.group.jobs.late", "{job}", "Scheduled jobs that have not succeeded in time, counted once a minute.", group => group.LateJobs());
        OfGroups("coordinator.group.keys", "{key}", "Keys of the configuration.", (_, leader) => leader.Keys);
        OfGroups("coordinator.group.configuration.size", "By", "About what the configuration takes of a snapshot, without its history.",
            (_, leader) => leader.ConfigurationBytes);

        OfDatabase("coordinator.database.usable", "{database}", "1: the last check of this silo's databases got an answer, and no setting is refused.",
            health => health is { Available: true, Refusals.Count: 0 } ? 1 : 0);
        OfDatabase("coordinator.database.snapshot.age", "s", "Age of the oldest snapshot that a session holds in them: writes slow down behind it.",
            health => (health.OldestSnapshotAge ?? TimeSpan.Zero).TotalSeconds);
        OfDatabase("coordinator.database.clock.offset", "s", "By how much their servers' clocks are ahead of this machine's, at the least.",
            health => health.ClockOffset?.TotalSeconds);
    }

    public void Dispose() => _meter.Dispose();

    private void OfPeers(string name, string unit, string description, Func<ReplicaStatus, long> read) => _meter.CreateObservableGauge(
        name,
        () => _groups.SelectMany(group => group.Peers.Select(peer =>
            new Measurement<long>(read(peer.Status), Of(group), new KeyValuePair<string, object?>("coordinator.peer", peer.Peer.Value)))),
        unit, description);

    private void OfGroups(string name, string unit, string description, Func<HostedGroup, ReplicaStatus, long> read) => _meter.CreateObservableGauge(
        name,
        () => _groups.SelectMany(group => group.Gateway.Leader() is { } leader
            ? [new Measurement<long>(read(group, leader.Status), Of(group))]
            : Array.Empty<Measurement<long>>()),
        unit, description);

    /// <param name="read">Null: the group is not led from here, or its leader has not counted yet.</param>
    private void OfLeaders(string name, string unit, string description, Func<HostedGroup, long?> read) => _meter.CreateObservableGauge(
        name,
        () => _groups.SelectMany(group => read(group) is { } count ? [new Measurement<long>(count, Of(group))] : Array.Empty<Measurement<long>>()),
        unit, description);

    /// <param name="read">Null: not known.</param>
    private void OfDatabase(string name, string unit, string description, Func<DatabaseHealth, double?> read) => _meter.CreateObservableGauge(
        name,
        () => _groups.Take(1).Select(group => read(group.Host.GetDatabaseHealth())).OfType<double>().Select(value => new Measurement<double>(value)),
        unit, description);

    private static KeyValuePair<string, object?> Of(HostedGroup group) => new(GroupTag, group.Number);
}
