using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Guarantees.Deployments;
using Coordinator.Tests.Telemetry;

namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>Evaluates the shipped alert rules on the metrics that real servers report during failures.</summary>
[Collection(AvailabilityRuns.Name)]
[Trait("Category", "Extended"), Trait("Category", "Availability"), Trait("Category", "Long"), Trait("Category", "Processes")]
public sealed class AlertRuleTests
{
    private const string ServerDown = "warning CoordinatorSiloDown";
    private const string NoSparePeer = "warning CoordinatorNoPeerToSpare";
    private const string NoSpareServer = "warning CoordinatorNoServerToSpare";
    private const string PeerNotRunning = "warning CoordinatorPeerNotRunning";
    private const string DatabaseDown = "warning CoordinatorPeerDatabaseDown";
    private const string NotReady = "critical CoordinatorGroupNotReady";

    [PrometheusFact]
    public async Task With_a_database_per_peer_only_the_loss_of_the_quorum_is_critical()
    {
        await using ServerDeployment servers = new(DeploymentKind.DatabasePerPeer);
        await servers.StartAsync();
        await AssertFiringAsync(servers);

        await servers.SignalLeaderAsync(UnixSignal.Kill);
        await AssertFiringAsync(servers, ServerDown, NoSpareServer);

        await servers.Databases[0].KillAsync();
        await AssertFiringAsync(servers, ServerDown, NoSpareServer, NoSparePeer, PeerNotRunning, $"{DatabaseDown} a");

        await servers.Databases[1].KillAsync();
        await AssertFiringAsync(
            servers, ServerDown, NoSpareServer, PeerNotRunning, $"{DatabaseDown} a", $"{DatabaseDown} b", NotReady, "critical CoordinatorDatabaseMajorityDown");

        await servers.RepairAsync();
        await AssertFiringAsync(servers);
    }

    [PrometheusFact]
    public async Task The_loss_of_a_shared_database_is_critical()
    {
        await using ServerDeployment servers = new(DeploymentKind.SharedDatabase);
        await servers.StartAsync();
        await AssertFiringAsync(servers);

        await servers.Databases[0].KillAsync();
        await AssertFiringAsync(servers, NoSpareServer, PeerNotRunning, NotReady, "critical CoordinatorDatabaseUnusable");
    }

    /// <summary>Records the metrics once the servers have had their detection time, while a caller writes.</summary>
    private static async Task AssertFiringAsync(ServerDeployment deployment, params string[] alerts)
    {
        await using (new HealthObserver(() => deployment.SignalSources))
            await Task.Delay(HealthObserver.DetectionTime);

        string?[] scrapes = await Task.WhenAll(deployment.Servers.Select(server => server.ReadMetricsAsync(CancellationToken.None)));
        await AlertRuleAssert.FiringAsync(scrapes, alerts);
    }
}
