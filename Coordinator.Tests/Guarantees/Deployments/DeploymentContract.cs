using Coordinator.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Guarantees.Signals;
using Coordinator.Tests.Guarantees.Work;
using Coordinator.Tests.Postgres;
using Xunit.Abstractions;

namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>
/// The events across which every deployment keeps the guarantees of docs/reference/guarantees.md, unless
/// <see cref="DeploymentExclusions"/> lists a reason. In an application, the leader is the primary instance.
/// </summary>
[Collection(AvailabilityRuns.Name)]
[TestCaseOrderer("Coordinator.Tests.Guarantees.Deployments.DeclarationOrder", "Coordinator.Tests")]
[Trait("Category", "Availability")]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public abstract class DeploymentContract(DeploymentFixture fixture, ITestOutputHelper output) : IClassFixture<DeploymentFixture>
{
    private static readonly TimeSpan OutageTtl = TimeSpan.FromMinutes(2);

    /// <summary>The time after the last request in which a group with default options stops its heartbeats.</summary>
    private static readonly TimeSpan TimeToQuiesce = TimeSpan.FromSeconds(5);

    [Fact]
    public Task The_leader_stops() => TakeOverAsync(deployment => deployment.SignalLeaderAsync(UnixSignal.Terminate), EventKind.Planned);

    [Fact]
    public Task The_leader_is_killed() => TakeOverAsync(deployment => deployment.SignalLeaderAsync(UnixSignal.Kill));

    [Fact]
    public Task The_leader_is_paused() => TakeOverAsync(deployment => deployment.SignalLeaderAsync(UnixSignal.Stop));

    [Fact]
    public Task The_leader_loses_its_database() => TakeOverAsync(deployment => deployment.CutLeaderFromDatabaseAsync());

    [Fact]
    public Task A_takeover_lasts_longer_than_the_TTL() => RunAsync(deployment => LongTakeoverScenario.RunAsync((ApplicationDeployment)deployment));

    [Fact]
    public Task All_databases_crash_for_longer_than_the_TTL() => RunAsync(async deployment =>
    {
        CoordinatorClient first = await deployment.ConnectAsync(OutlastOutage), second = await deployment.ConnectAsync(OutlastOutage);
        using LostWorkScenario work = new(holder: await deployment.ConnectAsync(), rival: second);
        await work.StartAsync();
        await new GuaranteesScenario(first, second, OutageTtl).RunAsync(
            () => work.RunAsync(() => Task.WhenAll(deployment.Databases.Select(database => database.KillAsync())), deployment.RepairAsync));
    });

    [Fact]
    public Task All_database_disks_are_full() => RunAsync(async deployment =>
        await new GuaranteesScenario(await deployment.ConnectAsync(OutlastOutage), await deployment.ConnectAsync(OutlastOutage), OutageTtl)
            .RunAsync(() => Task.WhenAll(deployment.Databases.Select(FillDiskAsync))));

    /// <summary>No request reveals this failure, so the processes must detect it.</summary>
    [Fact]
    public Task Most_databases_crash_while_the_cluster_is_idle() => fixture.RunIdleAsync(KindOf(GetType()), output, async deployment =>
    {
        await Task.Delay(TimeToQuiesce);
        await deployment.KillMajorityOfDatabasesAsync();
        await HealthObserver.AssertNotHealthyAsync(deployment.SignalSources);
    });

    [Fact]
    public Task All_processes_are_killed() => RestartAsync(_ => Task.CompletedTask);

    /// <summary>Orleans servers pass this test only if their membership has moved out of the first database.</summary>
    [Fact]
    public Task All_processes_restart_without_the_first_database() => RestartAsync(deployment => deployment.KillFirstDatabaseAsync());

    [Fact]
    public Task A_holder_is_paused_or_killed() => RunAsync(async deployment =>
        await FailedHolderScenario.RunAsync(await deployment.ConnectAsync(), deployment.HolderArguments, KindOf(GetType()) == DeploymentKind.OwnSilos));

    [Fact]
    public Task A_third_party_moves_or_releases_a_grant() => RunAsync(async deployment =>
    {
        CoordinatorClient leader = await deployment.ConnectAsync(options => options.SessionTtl = ThirdPartyScenario.LeaderTtl);
        using ThirdPartyScenario scenario = new(leader, await deployment.ConnectAsync(), await deployment.ConnectAsync(), deployment.HttpUrl);
        await scenario.RunAsync();
    });

    [Fact]
    [Trait("Category", "Extended")]
    public Task A_holder_requests_a_burst_of_locks() => RunAsync(async deployment => await BurstScenario.RunAsync(await deployment.ConnectAsync()));

    [Fact]
    public Task A_lease_expires() =>
        RunAsync(async deployment => await ExpiryScenario.ExpireLeaseAsync(await deployment.ConnectAsync(), await deployment.ConnectAsync()));

    [Fact]
    public Task A_watch_falls_behind_the_buffer() =>
        RunAsync(async deployment => await ExpiryScenario.OverflowWatchBufferAsync(await deployment.ConnectAsync(), await deployment.ConnectAsync()));

    /// <summary>Returns the deployment that a derived class is named after.</summary>
    internal static DeploymentKind KindOf(Type tests) => Enum.Parse<DeploymentKind>(tests.Name);

    /// <summary>No deployment promises to end a total outage within the default TTL.</summary>
    private static void OutlastOutage(CoordinatorClientOptions options) => options.SessionTtl = options.RequestTimeout = OutageTtl;

    /// <summary>The disk stays full for longer than the 15 s after which a read error counts as damage.</summary>
    private static async Task FillDiskAsync(PostgresServer database)
    {
        await using FullDisk disk = new(database);
        await disk.FillAsync();
        await Task.Delay(TimeSpan.FromSeconds(18));
    }

    /// <summary>Requires that clients with default options keep their locks, and that no request fails.</summary>
    private Task TakeOverAsync(Func<Deployment, Task> failAsync, EventKind kind = EventKind.HealsItself) => RunAsync(
        async deployment => await new GuaranteesScenario(await deployment.ConnectAsync(), await deployment.ConnectAsync()).RunAsync(
            async () =>
            {
                await failAsync(deployment);
                await deployment.AssertNoSpareServerAsync();
            },
            deployment.RepairAsync),
        kind);

    private Task RestartAsync(Func<Deployment, Task> meanwhileAsync) => RunAsync(deployment =>
        new GuaranteesScenario(deployment.ConnectRemotely(OutlastOutage), deployment.ConnectRemotely(OutlastOutage), OutageTtl).RunAsync(async () =>
        {
            await deployment.KillProcessesAsync();
            await meanwhileAsync(deployment);
            await deployment.StartProcessesAsync();
        }));

    private Task RunAsync(Func<Deployment, Task> test, EventKind kind = EventKind.HealsItself) =>
        fixture.RunAsync(KindOf(GetType()), kind, output, test);
}
