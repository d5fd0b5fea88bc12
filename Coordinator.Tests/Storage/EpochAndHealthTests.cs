using System.Collections.Concurrent;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Health;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Postgres;

namespace Coordinator.Tests.Storage;

/// <summary>
/// Tests the query that reads the epochs of all peers (safety rule 6) and the database health checks (safety rule 7).
/// </summary>
public sealed class EpochAndHealthTests(PostgresServer server) : StorageTest(server)
{
    private static readonly TimeSpan Often = TimeSpan.FromMilliseconds(50);

    [Fact]
    public async Task Concurrent_reads_return_the_epoch_of_each_peer()
    {
        PeerDatabase database = await OpenBootstrappedAsync();
        await ActivateAsync(database, 2);
        await ActivateAsync(database, 2);
        await ActivateAsync(database, 3);

        int[] peers = [1, 2, 2, 3, 4];
        long?[] epochs = await Task.WhenAll(peers.Select(async peer => (await database.ReadEpochAsync(Key(peer)))!.EpochOf(Key(peer))));
        Assert.Equal([0, 2, 2, 1, null], epochs);
    }

    [Fact]
    public async Task Epoch_request_does_not_use_the_result_of_a_database_read_that_started_earlier()
    {
        PostgresProxy proxy = StartProxy();
        PeerDatabase database = await OpenBootstrappedAsync(Options(proxy.Port));
        await ActivateAsync(database);
        await database.ReadEpochAsync(Key(1));
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check, which also goes through the proxy");
        long responded = proxy.ResponseBytes;

        // Another activation takes over after the first SELECT has executed but before its response arrives.
        proxy.HoldResponses();
        Task<EpochReading?> early = database.ReadEpochAsync(Key(1));
        await UntilAsync(() => Task.FromResult(proxy.ResponseBytes > responded), "the first response at the proxy");
        await ActivateAsync(await OpenAsync());
        Task<EpochReading?>[] late = [database.ReadEpochAsync(Key(1)), database.ReadEpochAsync(Key(1))];
        proxy.Release();

        Assert.Equal(1, (await early)!.EpochOf(Key(1)));
        Assert.Equal(2, (await late[0])!.EpochOf(Key(1)));
        Assert.Same(await late[0], await late[1]);
    }

    [Fact]
    public async Task Epoch_read_returns_null_on_a_lost_connection_and_the_next_read_succeeds()
    {
        PostgresProxy proxy = StartProxy();
        PeerDatabase database = await OpenBootstrappedAsync(Options(proxy.Port));
        await database.ReadEpochAsync(Key(1));
        proxy.HoldResponses();
        Task<EpochReading?> reading = database.ReadEpochAsync(Key(1));
        proxy.CutClients();

        Assert.Null(await reading);
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
    }

    [Fact]
    public async Task Unsafe_server_setting_blocks_writes_until_it_is_reverted()
    {
        PeerDatabase database = await OpenBootstrappedAsync(Options() with { CheckInterval = Often });
        LoadedPeer peer = await ActivateAsync(database);
        try
        {
            await ExecuteAsync("ALTER SYSTEM SET full_page_writes = off");
            await ExecuteAsync("SELECT pg_reload_conf()");
            await UntilAsync(() => Task.FromResult(database.Health.Refusals.Count > 0), "the health check to reject the server");

            Assert.Contains("full_page_writes", database.Health.Refusals[0], StringComparison.Ordinal);
            Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
            Assert.IsType<ActivationResult.Unavailable>(await ReactivateAsync(database, peer));
            Assert.Null(await database.ReadEpochAsync(Key(1)));
            await Assert.ThrowsAsync<DatabaseRefusedException>(() => OpenAsync());
        }
        finally
        {
            await ExecuteAsync("ALTER SYSTEM RESET full_page_writes");
            await ExecuteAsync("SELECT pg_reload_conf()");
        }

        await UntilAsync(() => Task.FromResult(database.Health.Refusals.Count == 0), "the acceptance");
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
    }

    [Fact]
    public async Task Rejected_PostgreSQL_server_is_used_again_soon_after_its_settings_are_fixed()
    {
        LongTimerTimeProvider time = new();
        PeerDatabase database = await OpenAsync(Options(), time);
        try
        {
            await ExecuteAsync("ALTER SYSTEM SET full_page_writes = off");
            await ExecuteAsync("SELECT pg_reload_conf()");
            await UntilAsync(
                () =>
                {
                    time.EndMinute();
                    return Task.FromResult(database.Health.Refusals.Count > 0);
                },
                "the health check to reject the server");
        }
        finally
        {
            await ExecuteAsync("ALTER SYSTEM RESET full_page_writes");
            await ExecuteAsync("SELECT pg_reload_conf()");
        }

        await UntilAsync(() => Task.FromResult(database.Health.Refusals.Count == 0), "the acceptance");
    }

    [Fact]
    public async Task Server_with_fsync_off_is_rejected()
    {
        await Server.StopAsync();
        await Server.StartAsync("fsync=off");
        try
        {
            DatabaseRefusedException e = await Assert.ThrowsAsync<DatabaseRefusedException>(() => OpenAsync());
            Assert.Contains("fsync is off", e.Message, StringComparison.Ordinal);
            Assert.Contains("Coordinator:AllowFsyncOff", e.Message, StringComparison.Ordinal);
        }
        finally
        {
            await Server.StopAsync();
            await Server.StartAsync();
        }
    }

    [Fact]
    [Trait("Category", "Slow")]
    public async Task Idle_session_timeout_of_the_database_does_not_close_the_connections_of_an_idle_group()
    {
        await ExecuteAsync($"ALTER DATABASE {Database} SET idle_session_timeout = '2s'");
        PeerDatabase database = await OpenBootstrappedAsync();
        LoadedPeer peer = await ActivateAsync(database);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));

        await Task.Delay(2_500);

        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 2, null, Entry(12))));
    }

    [Fact]
    public async Task Health_check_reports_when_the_database_role_lacks_permission_to_see_MVCC_snapshots()
    {
        string role = $"{Database}_plain";
        await ExecuteAsync($"CREATE ROLE {role} LOGIN PASSWORD 'plain'");
        await ExecuteAsync($"ALTER DATABASE {Database} OWNER TO {role}");
        PeerDatabaseOptions options = Options();
        PeerDatabase database = await OpenAsync(options with
        {
            ConnectionString = $"{options.ConnectionString};Username={role};Password=plain",
            CheckInterval = Often,
        });
        await UntilAsync(() => Task.FromResult(database.Health.SnapshotsHidden), "the report that snapshots are hidden");

        await ExecuteAsync($"GRANT pg_read_all_stats TO {role}");
        await UntilAsync(() => Task.FromResult(!database.Health.SnapshotsHidden), "that it sees");
    }

    [Fact]
    public async Task Old_database_snapshot_raises_an_alarm_until_it_is_released()
    {
        PeerDatabase database = await OpenAsync(
            Options() with { CheckInterval = Often, SnapshotAgeAlarm = TimeSpan.FromMilliseconds(100) });
        var alarms = new ConcurrentQueue<bool>();
        database.HealthChanged += health =>
        {
            // Ignore events before the alarm, because the first check may report another change.
            if (health.SnapshotAlarm || !alarms.IsEmpty)
                alarms.Enqueue(health.SnapshotAlarm);
        };
        await ExecuteAsync("BEGIN ISOLATION LEVEL REPEATABLE READ");
        await ExecuteAsync("SELECT FROM coordinator.peer");

        await UntilAsync(() => Task.FromResult(database.Health.SnapshotAlarm), "the alarm");
        Assert.True(database.Health.OldestSnapshotAge > TimeSpan.FromMilliseconds(100));

        await ExecuteAsync("COMMIT");
        await UntilAsync(() => Task.FromResult(!database.Health.SnapshotAlarm), "the alarm's end");
        await UntilAsync(() => Task.FromResult(alarms.Count >= 2), "both events");
        Assert.Equal([true, false], alarms.Take(2));
    }

    [Theory]
    [InlineData("pg_replication_slots", "xmin")]
    [InlineData("pg_stat_replication", "backend_xmin")]
    public async Task Old_snapshot_held_by_a_standby_or_replication_slot_raises_the_alarm(string view, string column)
    {
        // Replace PostgreSQL's system view with a fake one, because filling the real view would require a standby.
        await ExecuteAsync($"CREATE TABLE public.held (id xid); CREATE VIEW public.{view} AS SELECT id AS {column} FROM public.held");
        PeerDatabaseOptions options = DirectOptions();
        PeerDatabase database = await OpenBootstrappedAsync(options with
        {
            ConnectionString = $"{options.ConnectionString};Search Path=public,pg_catalog",
            CheckInterval = Often,
            SnapshotAgeAlarm = TimeSpan.FromMilliseconds(100),
        });
        await ExecuteAsync("INSERT INTO public.held VALUES (pg_current_xact_id()::xid)");
        await UntilAsync(
            async () =>
            {
                await ExecuteAsync("SELECT pg_current_xact_id()");
                return database.Health.SnapshotAlarm;
            },
            "the alarm");

        await ExecuteAsync("DELETE FROM public.held");
        await UntilAsync(() => Task.FromResult(database.Health is { SnapshotAlarm: false, OldestSnapshotAge: null }), "the alarm's end");
    }

    [Fact]
    public async Task Clock_offset_from_the_database_server_is_detected()
    {
        var time = new Coordinator.Tests.Client.OffsetTimeProvider();
        PeerDatabase database = await OpenAsync(Options() with { CheckInterval = Often }, time);
        await UntilAsync(() => Task.FromResult(database.Health.ClockOffset == TimeSpan.Zero), "a clock offset of zero");

        time.JumpWall(TimeSpan.FromMinutes(1));
        await UntilAsync(() => Task.FromResult(database.Health.ClockOffset < TimeSpan.FromSeconds(-50)), "the report that the server's clock is behind");
    }

    [Fact]
    public void Each_unsafe_server_setting_has_its_own_rejection_message()
    {
        var safe = new PostgresDurabilitySettings("on", "on", false, 150000);
        Assert.Empty(safe.Rejections());

        Assert.Contains("PostgreSQL 14", Assert.Single((safe with { ServerVersion = 130012 }).Rejections()), StringComparison.Ordinal);
        Assert.Contains("standby", Assert.Single((safe with { InRecovery = true }).Rejections()), StringComparison.Ordinal);
        Assert.Contains("fsync", Assert.Single((safe with { Fsync = "off" }).Rejections()), StringComparison.Ordinal);
        Assert.Empty((safe with { Fsync = "off", FullPageWrites = "off" }).Rejections(allowFsyncOff: true));
    }
}
