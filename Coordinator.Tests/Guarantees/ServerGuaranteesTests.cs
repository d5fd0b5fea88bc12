using Coordinator.Client;
using Coordinator.Tests.EndToEnd;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks the guarantees in each host of the standalone server, while servers or clients fail.</summary>
[Collection(ClusterProcessCollection.Name)]
[Trait("Category", "Long")]
[Trait("Category", "Processes")]
public sealed class ServerGuaranteesTests
{
    [Theory]
    [InlineData("Embedded")]
    [InlineData("Orleans")]
    public async Task The_guarantees_hold_when_a_single_server_is_killed(string host)
    {
        using TestSiloFolder home = new();
        SiloProcess silo = SiloProcess.Start(home, "--Coordinator:Host", host);
        try
        {
            await silo.ReadyAsync();
            await RunAsync(home.Address.ToString(), home.Address.ToString(), async () =>
            {
                await silo.KillAsync();
                await silo.DisposeAsync();
                silo = SiloProcess.Start(home, "--Coordinator:Host", host);
                await silo.ReadyAsync();
            });
        }
        finally
        {
            await silo.DisposeAsync();
        }
    }

    [Theory]
    [InlineData("Embedded")]
    [InlineData("Orleans")]
    [Trait("Category", "Extended")]
    public Task The_guarantees_hold_when_a_database_that_delays_its_flushes_crashes(string host) => WithDelayedFlushesAsync(async server =>
    {
        using TestSiloFolder home = new();
        await using SiloProcess silo = SiloProcess.Start(
            home, "--Coordinator:Host", host, "--ConnectionStrings:Coordinator", server.ConnectionString(await server.CreateDatabaseAsync()));
        await silo.ReadyAsync();
        await RunAsync(home.Address.ToString(), home.Address.ToString(), () => GuaranteesScenario.CrashAsync(server));
    });

    [Fact]
    [Trait("Category", "Extended")]
    public Task The_guarantees_hold_when_all_databases_of_the_cluster_host_crash() => WithDelayedFlushesAsync(async server =>
    {
        string[] databases = [await server.CreateDatabaseAsync(), await server.CreateDatabaseAsync(), await server.CreateDatabaseAsync()];
        RunningCluster cluster = new() { Args = silo => ["--ConnectionStrings:Coordinator", server.ConnectionString(databases[silo])] };
        try
        {
            await cluster.InitializeAsync();
            await RunAsync(cluster.Urls[0], cluster.Urls[1], () => GuaranteesScenario.CrashAsync(server));
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    });

    [Fact]
    public Task The_guarantees_hold_when_all_servers_of_the_cluster_host_are_killed() => KillAllAsync(new RunningCluster());

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Extended")]
    public Task The_guarantees_hold_when_all_Orleans_servers_are_killed(bool sharesDatabase) =>
        KillAllAsync(new RunningCluster { IsOrleans = true, SharesDatabase = sharesDatabase });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Extended")]
    public async Task A_paused_or_killed_client_loses_its_locks_to_a_client_of_another_server(bool isOrleans)
    {
        RunningCluster cluster = new() { IsOrleans = isOrleans };
        try
        {
            await cluster.InitializeAsync();
            await using CoordinatorClient successor = GuaranteesScenario.Connect(cluster.Urls[1]);
            await FailedHolderScenario.RunAsync(successor, cluster.Urls[0]);
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    [Fact]
    [Trait("Category", "Extended")]
    public async Task A_paused_or_killed_client_of_the_embedded_host_loses_its_locks()
    {
        using TestSiloFolder home = new();
        await using SiloProcess silo = SiloProcess.Start(home, "--Coordinator:Host", "Embedded");
        await silo.ReadyAsync();
        await using CoordinatorClient successor = GuaranteesScenario.Connect(home.Address.ToString());

        await FailedHolderScenario.RunAsync(successor, home.Address.ToString());
    }

    private static async Task WithDelayedFlushesAsync(Func<PostgresServer, Task> test)
    {
        PostgresServer server = new();
        try
        {
            await server.InitializeAsync();
            await GuaranteesScenario.DelayFlushesAsync(server);
            await test(server);
        }
        finally
        {
            await server.DisposeAsync();
        }
    }

    private static async Task KillAllAsync(RunningCluster cluster)
    {
        try
        {
            await cluster.InitializeAsync();
            await RunAsync(cluster.Urls[0], cluster.Urls[1], async () =>
            {
                await Task.WhenAll(RunningCluster.All.Select(cluster.KillAsync));
                foreach (int silo in RunningCluster.All)
                    cluster.Start(silo);
                await cluster.AwaitAllAsync();
            });
        }
        finally
        {
            await cluster.DisposeAsync();
        }
    }

    private static async Task RunAsync(string firstUrl, string secondUrl, Func<Task> failAsync)
    {
        await using CoordinatorClient first = GuaranteesScenario.Connect(firstUrl), second = GuaranteesScenario.Connect(secondUrl);
        await new GuaranteesScenario(first, second).RunAsync(failAsync);
    }
}
