using Coordinator.Client;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>Tests how a starting instance decides whether a listed instance is gone.</summary>
public sealed class InApplicationSuccessorTests(PostgresServer server) : InApplicationTest(server)
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task A_successor_replaces_an_instance_that_missed_its_heartbeats_but_does_not_get_its_lock()
    {
        PostgresProxy database = new(Server.SocketPath);
        IHost first = await StartHolderAsync(new NpgsqlConnectionStringBuilder(ConnectionString) { Host = "127.0.0.1", Port = database.Port }.ConnectionString);
        await using LockHandle held = await Of(first).Locks.AcquireAsync("orders", WaitTimeout);

        // The first instance stays alive, but it can neither write heartbeats nor be reached without its key.
        await database.DisposeAsync();
        await ExecuteAsync("DELETE FROM coordinator_orleans.instance_key WHERE seen_at <= (SELECT min(started_at) FROM coordinator_orleans.member)");
        IHost successor = await StartHolderAsync(ConnectionString);
        await PutAsync(successor, "1");
        Assert.Null(await Of(successor).Locks.TryAcquireAsync("orders"));

        await using PostgresProxy back = new(Server.SocketPath, database.Port);
        await PutAsync(first, "2");
        Assert.Equal("2", (await Of(successor).Configuration.GetAsync("a"))?.GetString());
        Assert.False(held.LostToken.IsCancellationRequested);
        await held.DisposeAsync();
        await using LockHandle next = await Of(successor).Locks.AcquireAsync("orders", WaitTimeout);
        Assert.True(next.FencingToken > held.FencingToken);
        await StopAsync(first);
    }

    private Task<IHost> StartHolderAsync(string connectionString)
    {
        HostApplicationBuilder builder = Builder(connectionString);
        builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = 2 * WaitTimeout);
        return StartAsync(builder);
    }
}
