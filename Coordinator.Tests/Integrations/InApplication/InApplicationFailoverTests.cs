using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.InApplication;
using Coordinator.Tests.Peers;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Tests.Integrations.InApplication;

/// <summary>
/// Tests applications that host Coordinator when their database has lost acknowledged writes. Every instance starts
/// with an empty data folder, so no local file can reveal the loss.
/// </summary>
public sealed class InApplicationFailoverTests(PostgresServer server) : InApplicationTest(server)
{
    private const int Renewed = 3049;

    /// <summary>
    /// A timeout that is longer than the one-minute grace period after data loss, during which no locks are granted.
    /// </summary>
    private static readonly TimeSpan LongTimeout = TimeSpan.FromMinutes(5);

    private int _folders;

    [Theory]
    [InlineData(InstanceConnections.Direct, "Production")]
    [InlineData(InstanceConnections.ThroughDatabase, "Production")]
    [InlineData(InstanceConnections.ThroughDatabase, "LoadTest")]
    [InlineData(InstanceConnections.Direct, "Production", true)]
    [InlineData(InstanceConnections.ThroughDatabase, "Production", true)]
    [Trait("Category", "Slow")]
    public async Task After_data_loss_locks_are_granted_only_after_the_grace_period_and_with_new_fencing_tokens(
        InstanceConnections connections, string environment, bool trustStorage = false)
    {
        using NotedLogs logs = new();
        if (trustStorage)
        {
            IHost earlier = await StartAsync(ConnectionString, logs, connections);
            await PutAsync(earlier, "earlier");
            await StopAsync(earlier);
        }
        IHost instance = await StartAsync(ConnectionString, logs, connections, environment, trustStorage);
        await PutAsync(instance, "kept");
        await using (NpgsqlConnection connection = await Server.ConnectAsync(Database))
            await PeerRowRollback.KeepAsync(connection, "before");
        LockHandle held = await Of(instance).Locks.AcquireAsync("orders/42", WaitTimeout);
        await PutAsync(instance, "lost");

        await using (NpgsqlConnection connection = await Server.ConnectAsync(Database))
            await PeerRowRollback.PutBackAsync(connection, "before");

        Assert.Contains("was rolled back", await logs.FirstAsync(Renewed).WaitAsync(WaitTimeout), StringComparison.Ordinal);
        await Task.Delay(WaitTimeout, held.LostToken).ConfigureAwait(
            ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext);
        Assert.True(held.LostToken.IsCancellationRequested);
        Assert.Equal("kept", (await Of(instance).Configuration.GetAsync("a"))?.GetString());
        CoordinatorException rejection = await Assert.ThrowsAsync<CoordinatorException>(() => Of(instance).Locks.TryAcquireAsync("orders/42"));
        Assert.Equal(ErrorCode.GrantsHeldBack, rejection.Code);
        await SilosInMemory.ExecuteAsync(
            instance.GetRunningHost()!.Groups[0], new Command { EndHoldBack = new EndHoldBack() });
        await using LockHandle next = await Of(instance).Locks.AcquireAsync("orders/42", WaitTimeout);
        Assert.True(next.FencingToken > held.FencingToken);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task After_a_failover_to_a_lagging_standby_no_lock_has_two_holders_and_no_token_repeats(bool leaderDies)
    {
        await using PostgresServer standby = await Server.MakeStandbyAsync();
        PostgresProxy address = new(Server.SocketPath);
        string through = new NpgsqlConnectionStringBuilder(ConnectionString) { Host = "127.0.0.1", Port = address.Port }.ConnectionString;
        using NotedLogs logs = new();
        IHost leads = await StartAsync(through, logs), holds = await StartAsync(through, logs);
        await PutAsync(leads, "kept");
        await standby.LagAsync();
        LockHandle held = await Of(holds).Locks.AcquireAsync("orders/42", WaitTimeout);
        await PutAsync(holds, "lost");

        await Server.KillAsync();
        await address.DisposeAsync();
        if (leaderDies)
            await StopAsync(leads);
        await standby.PromoteAsync();
        await using PostgresProxy again = new(standby.SocketPath, address.Port);

        IHost late = await StartAsync(through, logs);
        await using LockHandle next = await Of(late).Locks.AcquireAsync("orders/42", LongTimeout);
        Assert.True(held.LostToken.IsCancellationRequested);
        Assert.True(next.FencingToken > held.FencingToken);
        Assert.True(logs.FirstAsync(Renewed).IsCompleted);
        Assert.Equal("kept", (await Of(late).Configuration.GetAsync("a"))?.GetString());
        foreach (IHost instance in (IHost[])(leaderDies ? [holds, late] : [leads, holds, late]))
        {
            await PutAsync(instance, "after");
            await StopAsync(instance);
        }
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(InstanceConnections.Direct)]
    [InlineData(InstanceConnections.ThroughDatabase)]
    public async Task A_lossless_failover_leaves_locks_with_their_holders(InstanceConnections connections)
    {
        await using PostgresServer standby = await Server.MakeStandbyAsync();
        PostgresProxy address = new(Server.SocketPath);
        string through = new NpgsqlConnectionStringBuilder(ConnectionString) { Host = "127.0.0.1", Port = address.Port }.ConnectionString;
        using NotedLogs logs = new();
        IHost instance = await StartAsync(through, logs, connections);
        await using LockHandle held = await Of(instance).Locks.AcquireAsync("orders/42", WaitTimeout);

        // A graceful stop sends all WAL to the standby first.
        await Server.StopAsync();
        await address.DisposeAsync();
        await standby.PromoteAsync();
        await using PostgresProxy again = new(standby.SocketPath, address.Port);

        await PutAsync(instance, "after");
        Assert.False(held.LostToken.IsCancellationRequested);
        IHost other = await StartAsync(through, logs, connections);
        Assert.Null(await Of(other).Locks.TryAcquireAsync("orders/42"));
        await StopAsync(instance);
        // The second instance takes over the Raft log from the stopped instance and must also conclude that no write
        // was lost.
        await using LockHandle next = await Of(other).Locks.AcquireAsync("orders/42", WaitTimeout);
        Assert.False(logs.FirstAsync(Renewed).IsCompleted);
        await StopAsync(other);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_slow_lossless_failover_does_not_move_the_peer_or_count_as_data_loss()
    {
        const int NoQuorum = 3047;
        await using PostgresServer standby = await Server.MakeStandbyAsync();
        PostgresProxy address = new(Server.SocketPath);
        string through = new NpgsqlConnectionStringBuilder(ConnectionString) { Host = "127.0.0.1", Port = address.Port }.ConnectionString;
        using NotedLogs logs = new();
        IHost first = await StartAsync(through, logs), second = await StartAsync(through, logs);
        await PutAsync(second, "before");

        await Server.StopAsync();
        await address.DisposeAsync();
        Task waiting = PutAsync(first, "during");
        await logs.FirstAsync(NoQuorum).WaitAsync(WaitTimeout);
        await standby.PromoteAsync();
        await using PostgresProxy again = new(standby.SocketPath, address.Port);

        await waiting;
        await PutAsync(second, "after");
        Assert.False(logs.FirstAsync(Renewed).IsCompleted);
        await StopAsync(second);
        await StopAsync(first);
    }

    private Task<IHost> StartAsync(
        string connectionString, NotedLogs logs, InstanceConnections connections = InstanceConnections.Direct, string? environment = null,
        bool trustStorage = false)
    {
        HostApplicationBuilder builder = Builder(connectionString, Path.Combine(Folder, $"{++_folders}"), environment);
        builder.Services.Configure<InstanceOptions>(options => (options.Connections, options.TrustStorage) = (connections, trustStorage));
        builder.Services.Configure<CoordinatorClientOptions>(options => options.SessionTtl = WaitTimeout);
        builder.Logging.AddProvider(logs);
        return StartAsync(builder);
    }
}
