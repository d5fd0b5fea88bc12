using static Coordinator.Tests.Guarantees.Deployments.DeploymentKind;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>The only list of events that a deployment does not survive. The test runner omits these cases.</summary>
internal static class DeploymentExclusions
{
    public static IReadOnlyList<(string[] Events, DeploymentKind[] Deployments, string Reason)> All { get; } =
    [
        (
            [
                nameof(DeploymentContract.The_leader_stops), nameof(DeploymentContract.The_leader_is_killed),
                nameof(DeploymentContract.The_leader_is_paused), nameof(DeploymentContract.The_leader_loses_its_database),
            ],
            [SingleServer, EmbeddedHost],
            "No other server can take over."),
        (
            [nameof(DeploymentContract.A_takeover_lasts_longer_than_the_TTL)],
            [DatabasePerPeer, SharedDatabase, SingleServer, ClusterHost, EmbeddedHost, OwnSilos],
            "Only an application instance loads the state in a takeover."),
        (
            [nameof(DeploymentContract.All_database_disks_are_full)],
            [MixedDirect, MixedThroughDatabase],
            "The previous release can mistake a full disk for damage."),
        (
            [nameof(DeploymentContract.A_third_party_moves_or_releases_a_grant)],
            [MixedDirect, MixedThroughDatabase],
            "The previous release does not notify the holder."),
        (
            [nameof(DeploymentContract.All_processes_restart_without_the_first_database)],
            [SharedDatabase, SingleServer, EmbeddedHost, Direct, ThroughDatabase, OwnSilos, MixedDirect, MixedThroughDatabase],
            "The deployment has only one database."),
    ];

    public static bool Excludes(Type tests, string method) => tests.IsSubclassOf(typeof(DeploymentContract))
        && All.Any(exclusion => exclusion.Events.Contains(method) && exclusion.Deployments.Contains(DeploymentContract.KindOf(tests)));
}
