using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Integrations;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;

namespace Coordinator.Tests.Guarantees;

/// <summary>Checks the guarantees in both connection modes of in-application hosting.</summary>
[Trait("Category", "Slow")]
public sealed class InApplicationGuaranteesTests(PostgresServer server) : InApplicationTest(server)
{
    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task The_guarantees_hold_when_the_primary_instance_is_replaced(InstanceConnections connections)
    {
        IHost primary = await StartReadyAsync(connections);
        GuaranteesScenario scenario = new(Of(await StartReadyAsync(connections)), Of(await StartReadyAsync(connections)));

        await scenario.RunAsync(() => StopAsync(primary));
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public async Task The_guarantees_hold_when_the_primary_instance_loses_its_database(InstanceConnections connections)
    {
        PostgresProxy proxy = new(Server.SocketPath);
        await StartReadyAsync(connections, new NpgsqlConnectionStringBuilder(ConnectionString) { Host = "127.0.0.1", Port = proxy.Port }.ConnectionString);
        GuaranteesScenario scenario = new(Of(await StartReadyAsync(connections)), Of(await StartReadyAsync(connections)));

        await scenario.RunAsync(() => proxy.DisposeAsync().AsTask());
    }

    [Theory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    [Trait("Category", "Long")]
    [Trait("Category", "Extended")]
    public async Task The_guarantees_hold_when_a_database_that_delays_its_flushes_crashes(InstanceConnections connections)
    {
        await GuaranteesScenario.DelayFlushesAsync(Server);
        GuaranteesScenario scenario = new(Of(await StartReadyAsync(connections)), Of(await StartReadyAsync(connections)));

        await scenario.RunAsync(() => GuaranteesScenario.CrashAsync(Server));
    }

    private async Task<IHost> StartReadyAsync(InstanceConnections connections, string? connectionString = null)
    {
        HostApplicationBuilder builder = Builder(connectionString);
        builder.Services.Configure<InstanceOptions>(options => options.Connections = connections);
        builder.Services.Configure<CoordinatorClientOptions>(GuaranteesScenario.Configure);
        IHost instance = await StartAsync(builder);
        await PutAsync(instance, "ready");
        return instance;
    }
}
