using Coordinator.Client;
using Coordinator.Configuration;
using Coordinator.Hosting;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests behavior across instances that does not depend on how they host Coordinator.</summary>
public class InApplicationBehaviorTests(PostgresServer server) : InApplicationTest(server)
{
    [Fact]
    public async Task A_lock_excludes_other_instances_and_is_released_when_its_instance_stops()
    {
        IHost first = await StartAsync(), second = await StartAsync();
        LockHandle held = await Of(first).Locks.AcquireAsync("orders/42", WaitTimeout);
        await Of(second).Configuration.PutAsync("shop/currency", "EUR");
        Assert.Equal("EUR", (await Of(first).Configuration.GetAsync("shop/currency"))?.GetString());
        Assert.Null(await Of(second).Locks.TryAcquireAsync("orders/42"));
        await StopAsync(first);
        await using LockHandle next = await Of(second).Locks.AcquireAsync("orders/42", WaitTimeout);
        Assert.True(next.FencingToken > held.FencingToken);
    }

    [Fact]
    public async Task The_database_user_needs_no_permission_to_create_schemas_that_already_exist()
    {
        await ExecuteAsync(
            "DROP ROLE IF EXISTS shop; CREATE ROLE shop LOGIN PASSWORD 'shop'; CREATE SCHEMA coordinator AUTHORIZATION shop; "
            + "CREATE SCHEMA coordinator_orleans AUTHORIZATION shop");
        IHost instance = await StartAsync(new NpgsqlConnectionStringBuilder(ConnectionString) { Username = "shop", Password = "shop" }.ConnectionString);
        await Of(instance).Configuration.PutAsync("a", "1");
    }

    [Fact]
    public async Task A_leader_service_moves_when_its_instance_stops()
    {
        TaskCompletionSource<long> before = new(TaskCreationOptions.RunContinuationsAsynchronously), after = new(before.Task.CreationOptions);
        IHost first = await StartLeaderAsync(before);
        long token = await before.Task.WaitAsync(WaitTimeout);
        await StartLeaderAsync(after);
        Assert.False(after.Task.IsCompleted);

        await StopAsync(first);

        Assert.True(await after.Task.WaitAsync(WaitTimeout) > token);
    }

    [Fact]
    public async Task Leases_and_settings_outlast_all_instances()
    {
        IHost first = await StartAsync();
        await Of(first).Leases.AcquireAsync("nightly", "first", TimeSpan.FromHours(1), renews: false);
        await Of(first).Configuration.PutAsync("app/Shop/Currency", "EUR");
        await StopAsync(first);

        HostApplicationBuilder builder = Builder();
        builder.Configuration.AddCoordinator("app/");
        Assert.Equal("EUR", builder.Configuration["Shop:Currency"]);
        IHost next = await StartAsync(builder);
        await PutAsync(next, "ready");
        Assert.Null(await Of(next).Leases.TryAcquireAsync("nightly", "next", WaitTimeout));
    }

    private Task<IHost> StartLeaderAsync(TaskCompletionSource<long> leads)
    {
        HostApplicationBuilder builder = Builder();
        builder.Services.AddSingleton(leads).AddLeaderService<Leader>("shop/leader");
        return StartAsync(builder);
    }

    private sealed class Leader(TaskCompletionSource<long> leads) : LeaderBackgroundService
    {
        protected override Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken)
        {
            leads.TrySetResult(leadership.FencingToken);
            return Task.Delay(Timeout.Infinite, stoppingToken);
        }
    }
}
