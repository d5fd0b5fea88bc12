using Coordinator.Client;
using Coordinator.Grains.Orleans;
using Coordinator.Peers.Storage;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Orleans.Runtime;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests that an unreachable instance in Development leaves the cluster to another environment.</summary>
[Trait("Category", "Slow")]
public sealed class InApplicationYieldTests(PostgresServer server) : InApplicationTest(server)
{
    private const string RequestedAt = "SELECT seen_at FROM coordinator_orleans.instance_key WHERE hash LIKE 'yield %'::bytea";

    [Theory]
    [InlineData("Staging", true)]
    [InlineData("Test", true)]
    [InlineData("Development", false)]
    public async Task Only_an_instance_outside_Development_requests_that_an_unreachable_instance_yields(string environment, bool requests)
    {
        await OrleansTables.InstallAsync(ConnectionString, CancellationToken.None);
        await ExecuteAsync(
            $"""
            INSERT INTO coordinator_orleans.membership VALUES ('coordinator', 2);
            INSERT INTO coordinator_orleans.member VALUES ('coordinator', '127.0.0.1', {FreePort.Find()}, 1, 'other', 'host#1000', 3, 0, NULL, now(), now())
            """);

        // The listed instance writes heartbeats until the request arrives, because a dead instance needs no request.
        Task heartbeats = !requests ? Task.CompletedTask : UntilAsync(async () =>
        {
            await ExecuteAsync("UPDATE coordinator_orleans.member SET alive_at = now() WHERE generation = 1");
            return await IsTrueAsync($"SELECT EXISTS ({RequestedAt})");
        });

        // The instance joins after it has marked the listed instance as dead.
        await PutAsync(await StartAsync(Builder(environment: environment)), "1");
        await heartbeats;

        Assert.Equal(requests, await IsTrueAsync($"SELECT EXISTS ({RequestedAt})"));
    }

    [Theory]
    [InlineData("Development", true)]
    [InlineData("Test", false)]
    public async Task Only_an_instance_in_Development_follows_a_request(string environment, bool yields)
    {
        IHost instance = await StartAsync(Builder(environment: environment));
        await PutAsync(instance, "1");
        SiloAddress silo = ((OrleansHost)instance.GetRunningHost()!).Services.GetRequiredService<ILocalSiloDetails>().SiloAddress;

        await using (ConnectionSource tables = InstanceDatabase.Of(new() { ConnectionString = ConnectionString }).OpenTables())
            await new YieldRequester(tables, isDevelopment: false).RequestAsync(silo, CancellationToken.None);

        // The statement that writes a heartbeat also reads the request.
        string hasRead = $"SELECT EXISTS (SELECT FROM coordinator_orleans.member WHERE alive_at > ({RequestedAt}) + interval '2 seconds')";
        await UntilAsync(async () => instance.GetRunningHost() is null || (!yields && await IsTrueAsync(hasRead)));
        Assert.Equal(yields, instance.GetRunningHost() is null);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_shared_environment_takes_the_cluster_from_an_unreachable_primary_in_Development()
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = Builder(environment: Environments.Development);
        builder.Logging.AddProvider(logs);
        IHost laptop = await StartAsync(builder);
        await PutAsync(laptop, "laptop");

        // The laptop keeps writing heartbeats, but no instance accepts its key.
        await ExecuteAsync("DELETE FROM coordinator_orleans.instance_key WHERE length(hash) = 32 AND hash NOT LIKE 'primary %'::bytea");
        IHost shared = await StartAsync(Builder(environment: Environments.Staging));

        await using LockHandle held = await Of(shared).Locks.AcquireAsync("orders", WaitTimeout);
        Assert.Equal("laptop", (await Of(shared).Configuration.GetAsync("a"))?.GetString());
        Assert.Contains("runs in Development and has left the cluster", await logs.FirstAsync(4501).WaitAsync(WaitTimeout), StringComparison.Ordinal);
    }
}
