using System.Diagnostics.Metrics;
using Coordinator.Peers.Groups;
using Coordinator.Peers.Memory;
using Coordinator.Peers.Storage.Health;
using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Peers.Telemetry;

/// <summary>Observable gauges for the groups and peers of this process.</summary>
/// <remarks>
/// Invariants: values are computed on demand, and only the counts of jobs and long lock waits are cached. Only
/// the leader's silo reports a group's sessions, locks and keys, so the sum over all silos is the cluster total.
/// </remarks>
internal sealed class GroupGauges : IDisposable
{
    private const string GroupTag = "coordinator.group";

    private readonly Meter _meter = new(WriteLatencyMetrics.MeterName);
    private readonly IReadOnlyList<HostedGroup> _groups;

    public GroupGauges(IReadOnlyList<HostedGroup> groups, MemoryBudget memory, TimeProvider time)
    {
        _groups = groups;
        OfPeers("coordinator.peer.running", "{peer}", "1 if the peer participates in its group, or 0 if it is comparing, suspended, quarantined or stopped.",
            peer => peer.Service == ServiceState.Running ? 1 : 0);
        OfPeers("coordinator.peer.leader", "{leader}", "1 if the peer is the leader of its group, otherwise 0.",
            peer => peer is { Service: ServiceState.Running, Role: RaftState.Leader } ? 1 : 0);
        OfPeers("coordinator.peer.term", "{term}", "The current Raft term of the peer.", peer => peer.Term.Value);
        OfPeers("coordinator.peer.commit.lag", "{entry}", "The number of entries in the peer's log that it does not know to be committed.",
            peer => peer.LastIndex - peer.CommitIndex);
        OfPeers("coordinator.peer.apply.lag", "{entry}", "The number of committed entries that the peer has not applied yet.",
            peer => peer.CommitIndex - peer.AppliedIndex);

        _meter.CreateObservableGauge("coordinator.group.ready",
            () => _groups.Select(group => new Measurement<int>(group.Gateway.IsReady ? 1 : 0, Of(group))), "{group}",
            "1 if this server can serve linearizable requests for the group, otherwise 0.");
        OfGroups("coordinator.group.failures_tolerated", "{voter}", "The number of caught-up voters that can fail without losing the quorum.",
            (group, _) => GroupStatusView.FailuresTolerated(group.View().Voters()));
        OfGroups("coordinator.group.grants_held_back", "s", "The remaining grace period after a restore, until both locks and leases are granted.",
            (_, leader) => Math.Max(
                0, Math.Max(Math.Max(leader.HeldBackUntilMs, leader.LeasesHeldBackUntilMs), leader.LongTtlsHeldBackUntilMs)
                    - time.GetUtcNow().ToUnixTimeMilliseconds()) / 1000);
        OfGroups("coordinator.group.sessions", "{session}", "The number of client sessions.", (_, leader) => leader.Sessions);
        OfGroups("coordinator.group.holdings", "{holding}", "The number of held locks, permits, leaderships and leases.", (_, leader) => leader.Grants);
        OfGroups("coordinator.group.waiters", "{waiter}", "The number of requests that are waiting for a holder to release.", (_, leader) => leader.Waiters);
        OfLeaders("coordinator.group.deadlocked", "{session}",
            "The number of sessions that have waited for each other for at least a minute, which can be a deadlock. Updated once a minute.",
            group => group.LongWaits()?.Deadlocked);
        OfLeaders("coordinator.group.longest_wait", "s", "The duration of the longest current wait, excluding elections. Updated once a minute.",
            group => group.LongWaits()?.LongestUs / 1_000_000);
        OfLeaders("coordinator.group.jobs.late", "{job}",
            "The number of scheduled jobs that have not succeeded in time. Updated once a minute.", group => group.LateJobs());
        OfLeaders("coordinator.group.jobs.unregistered", "{job}",
            "The number of scheduled jobs that no instance registers. Updated once a minute.", group => group.UnregisteredJobs());
        OfLeaders("coordinator.group.instances.invalid", "{instance}",
            "The number of application instances whose current settings fail options validation.", group => group.InvalidInstances());
        OfGroups("coordinator.group.keys", "{key}", "The number of configuration keys.", (_, leader) => leader.Keys);
        OfGroups("coordinator.group.configuration.size", "By", "The approximate size of the configuration in a snapshot, excluding its history.",
            (_, leader) => leader.ConfigurationBytes);
        OfLeaders("coordinator.group.configuration.used", "{percent}", "The size of the configuration as a percentage of its nearest limit.",
            group => group.Gateway.Leader() is { } leader ? ConfigurationUsage.Of(leader).Percent : null);
        _meter.CreateObservableGauge("coordinator.memory.used", () => memory.UsedPercent, "{percent}",
            "The use of this process's memory budget. At 100, new keys, locks and leases are rejected.");

        OfDatabase("coordinator.database.usable", "{database}", "1 if this server's databases passed their last health check, otherwise 0.",
            health => health is { Available: true, Refusals.Count: 0 } ? 1 : 0);
        OfDatabase("coordinator.database.refused", "{database}", "1 if one of this server's databases has a setting that blocks writes, otherwise 0.",
            health => health.Refusals.Count > 0 ? 1 : 0);
        _meter.CreateObservableGauge("coordinator.database.available", MeasurePeerDatabases, "{database}",
            "1 if this server reaches the named database, otherwise 0. Only the Orleans host with a database per peer reports it.");
        OfDatabase("coordinator.database.snapshot.age",
            "s", "The age of the oldest open MVCC snapshot in this server's databases. An old snapshot prevents vacuuming.",
            health => (health.OldestSnapshotAge ?? TimeSpan.Zero).TotalSeconds);
        OfDatabase("coordinator.database.clock.offset", "s", "A lower bound on how far the database servers' clocks are ahead of this machine's clock.",
            health => health.ClockOffset?.TotalSeconds);
    }

    public void Dispose() => _meter.Dispose();

    private IEnumerable<Measurement<int>> MeasurePeerDatabases() =>
        from host in _groups.Take(1).Select(first => first.Host)
        from database in host.GetDatabaseHealth().PeerDatabases
        select new Measurement<int>(database.IsAvailable ? 1 : 0, new KeyValuePair<string, object?>("coordinator.database", database.Name));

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

    /// <summary>Creates a gauge for a count that each group's leader maintains.</summary>
    /// <param name="read">
    /// Returns the count, or <see langword="null"/> if the leader is not local or has not counted yet.
    /// </param>
    private void OfLeaders(string name, string unit, string description, Func<HostedGroup, long?> read) => _meter.CreateObservableGauge(
        name,
        () => _groups.SelectMany(group => read(group) is { } count ? [new Measurement<long>(count, Of(group))] : Array.Empty<Measurement<long>>()),
        unit, description);

    /// <summary>Creates a gauge from the database health.</summary>
    /// <param name="read">Returns the value, or <see langword="null"/> if it is unknown.</param>
    private void OfDatabase(string name, string unit, string description, Func<DatabaseHealth, double?> read) => _meter.CreateObservableGauge(
        name,
        () => _groups.Take(1).Select(group => read(group.Host.GetDatabaseHealth())).OfType<double>().Select(value => new Measurement<double>(value)),
        unit, description);

    private static KeyValuePair<string, object?> Of(HostedGroup group) => new(GroupTag, group.Number);
}
