using Coordinator.Grains.Orleans;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests an instance that starts at an endpoint which the membership already lists.</summary>
[Trait("Category", "Slow")]
public sealed class InApplicationAddressTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Active = 3;
    private const int Dead = 6;

    [Theory]
    [InlineData(Active)]
    [InlineData(Dead)]
    public async Task An_instance_joins_after_the_clock_was_set_back(int previousStatus)
    {
        const int Future = 2_000_000_000;
        HostApplicationBuilder builder = await BuilderAtListedEndpointAsync(Future, previousStatus, timeoutMs: 1_000);

        await PutAsync(await StartAsync(builder), "1");

        Assert.True(await IsTrueAsync($"SELECT bool_and(generation > {Future}) FROM coordinator_orleans.member WHERE status = {Active}"));
    }

    [Fact]
    public async Task An_instance_with_the_loopback_address_of_a_running_instance_recommends_ThroughDatabase()
    {
        using NotedLogs logs = new();
        HostApplicationBuilder builder = await BuilderAtListedEndpointAsync(generation: 1, Active, timeoutMs: 600_000);
        builder.Logging.AddProvider(logs);
        Task<IHost> starting = StartAsync(builder);

        await TestWaits.UntilAsync(async () =>
        {
            await ExecuteAsync("UPDATE coordinator_orleans.member SET alive_at = now()");
            return logs.CountOf(4501) > 0;
        });

        string warning = await logs.FirstAsync(4501);
        Assert.Contains("local proxy, set Coordinator:Connections to ThroughDatabase", warning, StringComparison.Ordinal);
        Assert.DoesNotContain("--listen", warning, StringComparison.Ordinal);
        await ExecuteAsync("DELETE FROM coordinator_orleans.member WHERE generation = 1");
        await PutAsync(await starting, "1");
    }

    private async Task<HostApplicationBuilder> BuilderAtListedEndpointAsync(int generation, int status, int timeoutMs)
    {
        int port = FreePort.Find();
        await OrleansTables.InstallAsync(ConnectionString, CancellationToken.None);
        await ExecuteAsync(
            $"""
            INSERT INTO coordinator_orleans.membership VALUES ('coordinator', 2);
            INSERT INTO coordinator_orleans.member
            VALUES ('coordinator', '127.0.0.1', {port}, {generation}, 'other', 'host#{timeoutMs}', {status}, 0, NULL, now(), now())
            """);
        HostApplicationBuilder builder = Builder();
        builder.Services.Configure<InstanceOptions>(options => options.Port = port);
        return builder;
    }
}
