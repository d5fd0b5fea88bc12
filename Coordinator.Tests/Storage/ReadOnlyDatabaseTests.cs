using Coordinator.Contracts;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Rollbacks.Markers;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Storage;

/// <summary>
/// Tests that a database that an operator has made read-only is treated like a standby (safety rule 7).
/// </summary>
public sealed class ReadOnlyDatabaseTests(PostgresServer server) : StorageTest(server)
{
    private const string ReadOnly = "SET default_transaction_read_only = on";
    private static readonly TimeSpan Often = TimeSpan.FromMilliseconds(50);

    [Fact]
    public async Task Opening_a_read_only_database_is_rejected()
    {
        await OpenBootstrappedAsync();
        await ExecuteAsync($"ALTER DATABASE {Database} {ReadOnly}");

        DatabaseRefusedException rejection = await Assert.ThrowsAsync<DatabaseRefusedException>(() => OpenAsync());

        Assert.Contains("default_transaction_read_only", rejection.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_server_that_becomes_read_only_confirms_no_writes_or_reads_until_it_is_writable_again()
    {
        PeerDatabase database = await OpenBootstrappedAsync();
        LoadedPeer peer = await ActivateAsync(database);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        try
        {
            await ReconfigureAsync(ReadOnly, "on");

            // Peer 4 has no row, which a standby must not confirm either.
            Assert.Null(await database.ReadEpochAsync(Key(4)));
            Assert.Null(await database.ReadEpochAsync(peer.Key));
            Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer, 2, null, Entry(12))));
            Assert.IsType<ActivationResult.Unavailable>(await ReactivateAsync(database, peer, 1));
        }
        finally
        {
            await ReconfigureAsync("RESET default_transaction_read_only", "off");
        }

        await UntilAsync(async () => await ReactivateAsync(database, peer, 1) is ActivationResult.Activated, "the reactivation");
    }

    [Fact]
    public async Task Retries_in_a_read_only_database_are_logged_once_and_do_not_back_off()
    {
        await OpenBootstrappedAsync();
        using RecordedLog log = new();
        PeerDatabase database = await OpenAsync(Options() with { ReconnectDelayMax = Often }, logs: log);
        LoadedPeer peer = await ActivateAsync(database);
        await ExecuteAsync($"ALTER DATABASE {Database} {ReadOnly}");
        await UntilAsync(
            () =>
            {
                database.RequestCheck();
                return Task.FromResult(database.Health.RecentRejection is not null && log.Lines.Any(line => line.Id == 2012));
            },
            "the health check");

        for (int attempt = 0; attempt < 3; attempt++)
        {
            Assert.Null(await database.ReadEpochAsync(peer.Key));
            Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
            Exception reason = Assert.IsType<ActivationResult.Unavailable>(await ReactivateAsync(database, peer)).Reason;
            Assert.True(DatabaseConnectionPool.GetRetryDelay(reason, new ExponentialBackoff(WaitTimeout, WaitTimeout)) < WaitTimeout);
        }

        Assert.Equal([2012, 3080], log.Lines.Where(line => line.Level >= LogLevel.Warning).Select(line => line.Id).Order());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Slow")]
    public async Task Connections_switch_to_the_writable_host_when_the_database_becomes_read_only(bool writesBeforeReactivation)
    {
        PostgresServer green = await Server.OtherAsync();
        await green.ExecuteAsync($"CREATE DATABASE {Database}");
        await green.ExecuteAsync($"ALTER DATABASE {Database} {ReadOnly}");
        string hosts = Server.ConnectionString(Database, $"{Server.SocketFolder},{green.SocketFolder}");
        ConfiguredLogin login = new(hosts, () => null, NullLogger.Instance);
        PeerDatabase database = await OpenBootstrappedAsync(Options() with { ConnectionString = hosts, Login = login, CheckInterval = Often });
        LoadedPeer peer = await ActivateAsync(database);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first check");
        long blue = database.Health.System;
        string dump = await Server.DumpAsync(Database);
        await green.ExecuteAsync($"ALTER DATABASE {Database} RESET default_transaction_read_only");
        await green.RestoreAsync(Database, dump);

        // ALTER DATABASE changes the default only for new sessions, so the open connections remain writable.
        await ExecuteAsync($"ALTER DATABASE {Database} {ReadOnly}");

        await UntilAsync(() => Task.FromResult(database.Health is { Refusals.Count: 0 } health && health.System != blue), "the switch to the other host");
        // The next write must fail although the new host is writable. The failure causes the peer to reactivate, and
        // the reactivation records the identity of the new database.
        if (writesBeforeReactivation)
            Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer, 2, null, Entry(12))));
        peer = Activated(await ReactivateAsync(database, peer, 1));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(12))));
        Assert.Equal(peer.Epoch, (await database.ReadEpochAsync(Key(1)))?.EpochOf(peer.Key));
        Assert.Equal(1, await QueryAsync<long>("SELECT max(write_seq) FROM coordinator.peer"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task An_open_connection_detects_that_the_database_became_read_only_without_the_periodic_health_check(bool writes)
    {
        await OpenBootstrappedAsync();
        FakeTimeProvider time = new();
        PeerDatabase database = await OpenAsync(Options(), time);
        LoadedPeer peer = await ActivateAsync(database);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first check");

        await ExecuteAsync($"ALTER DATABASE {Database} {ReadOnly}");
        time.Advance(TimeSpan.FromSeconds(5));

        if (writes)
            Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer, 2, null, Entry(12))));
        else
            Assert.Null(await database.ReadEpochAsync(peer.Key));
        Assert.Contains("read-only", database.Outage.Problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_durability_marker_is_written_to_the_writable_host_after_a_switchover()
    {
        PostgresServer green = await Server.OtherAsync();
        await green.ExecuteAsync($"CREATE DATABASE {Database}");
        await OrleansTables.InstallAsync(Server.ConnectionString(Database), CancellationToken.None);
        await OrleansTables.InstallAsync(green.ConnectionString(Database), CancellationToken.None);
        string hosts = Server.ConnectionString(Database, $"{Server.SocketFolder},{green.SocketFolder}");
        ConfiguredLogin login = new(hosts, () => null, NullLogger.Instance);
        await using DurabilityMarkerTable table = new(
            Options() with { ConnectionString = hosts, Login = login }, isOnSameServer: true, TimeProvider.System, NullLogger.Instance);
        Guid storageId = Guid.NewGuid();
        IDurabilityMarker row = table.Of(Key(1), storageId);
        await row.WriteAsync(new DurabilityMarkerContents(new StorageMark(storageId, 1, 0), default), CancellationToken.None).WaitAsync(WaitTimeout);

        await ExecuteAsync($"ALTER DATABASE {Database} {ReadOnly}");
        await row.WriteAsync(new DurabilityMarkerContents(new StorageMark(storageId, 2, 0), default), CancellationToken.None).WaitAsync(WaitTimeout);

        Assert.Equal(1, await QueryAsync<long>("SELECT epoch FROM coordinator_orleans.peer_witness"));
    }

    [Fact]
    public async Task A_role_setting_or_the_connection_string_overrides_a_read_only_default()
    {
        await ExecuteAsync($"ALTER DATABASE {Database} {ReadOnly}");
        await OpenAsync(Options() with { ConnectionString = Server.ConnectionString(Database) + ";Options=-c default_transaction_read_only=off" });

        await ExecuteAsync($"ALTER ROLE CURRENT_USER IN DATABASE {Database} SET default_transaction_read_only = false");
        await ActivateAsync(await OpenBootstrappedAsync());
    }

    private async Task ReconfigureAsync(string change, string expected)
    {
        await ExecuteAsync($"ALTER SYSTEM {change}");
        await ExecuteAsync("SELECT pg_reload_conf()");
        await UntilAsync($"SELECT current_setting('default_transaction_read_only') = '{expected}'");

        // Open a new connection to wait for the configuration reload. PostgreSQL accepts the connection only after
        // signaling all existing sessions to reload the configuration.
        await (await Server.ConnectAsync(Database)).DisposeAsync();
    }
}
