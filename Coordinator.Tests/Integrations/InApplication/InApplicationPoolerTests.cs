using Coordinator.Client;
using Coordinator.InApplication;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests application instances whose only way to the database is PgBouncer in transaction mode.</summary>
[Trait("Category", "Slow")]
public sealed class InApplicationPoolerTests(PostgresServer server) : InApplicationTest(server)
{
    [PgBouncerTheory]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task Instances_share_one_backend_hand_over_a_lock_and_leave_no_session_state(InstanceConnections connections)
    {
        await using PgBouncer pooler = await PgBouncer.StartAsync(Server, settings: "default_pool_size = 1");
        Task<IHost> StartInstanceAsync()
        {
            HostApplicationBuilder builder = Builder($"{pooler.ConnectionString(Database)};Max Auto Prepare=10;Auto Prepare Min Usages=1");
            builder.Services.Configure<InstanceOptions>(options => options.Connections = connections);
            builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = WaitTimeout);
            return StartAsync(builder);
        }

        IHost first = await StartInstanceAsync(), second = await StartInstanceAsync();
        LockHandle held = await Of(first).Locks.AcquireAsync("orders", WaitTimeout);
        Assert.Null(await Of(second).Locks.TryAcquireAsync("orders"));
        Assert.Equal("", await pooler.ReadSessionStateAsync(Database));

        await StopAsync(first);

        await using (LockHandle next = await Of(second).Locks.AcquireAsync("orders", WaitTimeout))
            Assert.True(next.FencingToken > held.FencingToken);
        await StopAsync(second);
    }

    [PgBouncerFact]
    public async Task An_exhausted_pool_is_named_in_the_exception_and_service_resumes_afterward()
    {
        const int DefaultPoolSize = 20;
        await using PgBouncer pooler = await PgBouncer.StartAsync(Server);
        HostApplicationBuilder builder = Builder(pooler.ConnectionString(Database));
        builder.Services.Configure<CoordinatorClientOptions>(options => options.RequestTimeout = TimeSpan.FromSeconds(4));
        IHost instance = await StartAsync(builder);
        await PutAsync(instance, "before");
        NpgsqlConnection[] requests =
            [.. Enumerable.Range(0, DefaultPoolSize).Select(_ => new NpgsqlConnection($"{pooler.ConnectionString(Database)};Pooling=false"))];
        foreach (NpgsqlConnection request in requests)
        {
            await request.OpenAsync();
            await using NpgsqlCommand begin = new("BEGIN", request);
            await begin.ExecuteNonQueryAsync();
        }

        using CancellationTokenSource limit = new(WaitTimeout);
        string message = "";
        while (!message.Contains("no free backend", StringComparison.Ordinal))
        {
            Assert.False(limit.IsCancellationRequested, message);
            message = (await Assert.ThrowsAnyAsync<Exception>(() => Of(instance).Locks.TryAcquireAsync("orders"))).Message;
        }

        foreach (NpgsqlConnection request in requests)
            await request.DisposeAsync();
        await PutAsync(instance, "after");
        await StopAsync(instance);
    }
}
