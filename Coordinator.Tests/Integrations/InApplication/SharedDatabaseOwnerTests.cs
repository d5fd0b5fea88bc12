using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Server.Instances;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.Hosting;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests two applications that each try to host Coordinator on the same database.</summary>
[Trait("Category", "Slow")]
public sealed class SharedDatabaseOwnerTests(PostgresServer server) : InApplicationTest(server)
{
    private InstanceConnections? _connections;

    /// <summary>Null stands for a silo with the default cluster ID and its own membership.</summary>
    [Theory]
    [InlineData(null, null)]
    [InlineData(null, InstanceConnections.Direct)]
    [InlineData(null, InstanceConnections.ThroughDatabase)]
    [InlineData(InstanceConnections.ThroughDatabase, null)]
    public async Task The_newcomer_names_a_remedy_and_takes_over_only_when_the_owner_stops(InstanceConnections? first, InstanceConnections? second)
    {
        _connections = first;
        IHost owner = await StartAsync();
        await PutAsync(owner, "0");
        _connections = second;
        IHost newcomer = Add(Builder());
        Task starting = newcomer.StartAsync();

        InstanceAvailabilityTracker availability = newcomer.Services.GetRequiredService<InstanceAvailabilityTracker>();
        await UntilAsync(() => availability.Problem?.Contains("give each its own database", StringComparison.Ordinal) == true);
        await PutAsync(owner, "1");
        await StopAsync(owner);

        await starting;
        await UntilAsync(() => availability.Problem is null);
        Assert.Equal("1", (await Of(newcomer).Configuration.GetAsync("a"))?.GetString());
    }

    protected override void Register(IHostApplicationBuilder builder, string folder)
    {
        builder.Configuration["Coordinator:DataFolder"] = folder;
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = WaitTimeout);
        if (_connections is { } connections)
            builder.AddCoordinator("shop", options => options.Connections = connections);
        else
            builder.UseOrleans(silo => silo.UseLocalhostClustering(FreePort.Find(), gatewayPort: 0).UseCoordinator("shop"));
    }
}
