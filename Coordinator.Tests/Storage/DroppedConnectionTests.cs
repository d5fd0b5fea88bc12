using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Storage;

/// <summary>Tests the recovery from silently dropped connections, and that a slow database makes progress.</summary>
public sealed class DroppedConnectionTests(PostgresServer server) : StorageTest(server)
{
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_reactivation_does_not_wait_for_other_dropped_connections(bool isSharedBusy)
    {
        PostgresProxy proxy = StartProxy();
        PeerDatabase database = await OpenBootstrappedAsync(WithShortTimeout(Options(proxy.Port)) with { IsCompact = true });
        LoadedPeer peer = await WriteUntilCommittedAsync(database, await ActivateAsync(database));
        await UntilAsync(async () => await database.ReadEpochAsync(Key(1)) is not null, "an epoch read");
        await database.ReadClusterAsync(default);

        proxy.HoldRequests();
        Task chunk = isSharedBusy ? database.WriteSnapshotChunkAsync(peer.Key, peer.Epoch, 2, 0, SnapshotData, default) : Task.CompletedTask;

        Assert.NotEqual(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 2)));
        Assert.False(database.Health.Available);
        await chunk.WaitAsync(WaitTimeout);
        await WriteUntilCommittedAsync(database, await ReactivatedAsync(database, peer));
        await UntilAsync(async () => await database.ReadEpochAsync(Key(1)) is not null, "an epoch read");
        Assert.Null(database.Outage.Problem);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_connection_that_ended_while_idle_fails_only_the_activations_that_used_it(bool isCompact)
    {
        PeerDatabase database = await OpenBootstrappedAsync(DirectOptions() with { IsCompact = isCompact, CheckInterval = TimeSpan.FromHours(1) });
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check");
        LoadedPeer earlier = await ActivateAsync(database);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(earlier)));
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        await ActivateAsync(database, peer: 2);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(earlier, 2)));

        await EndConnectionsAsync();
        LoadedPeer later = await ActivateAsync(database, peer: 2);

        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(later)));
        Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(earlier, 3)));
    }

    [Fact]
    public async Task A_connection_that_ended_while_idle_is_not_logged_as_an_outage()
    {
        using RecordedLog log = new();
        PeerDatabase database = await OpenAsync(DirectOptions() with { CheckInterval = TimeSpan.FromHours(1) }, logs: log);
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check");
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));

        await EndConnectionsAsync();

        Assert.Null(await database.ReadEpochAsync(Key(1)));
        Assert.DoesNotContain(log.Lines, line => line.Id == 2011);
    }

    [Fact]
    public async Task An_activation_after_a_lost_connection_does_not_make_every_running_peer_reactivate()
    {
        PeerDatabase database = await OpenBootstrappedAsync(DirectOptions());
        LoadedPeer[] running = [await ActivateAsync(database), await ActivateAsync(database, peer: 2)];
        foreach (LoadedPeer peer in running)
        {
            database.AddRunningPeer(peer);
            Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer)));
        }

        await EndConnectionsAsync();
        await UntilAsync(async () => await database.ActivateAsync(Key(3), "test", default) is ActivationResult.Activated, "the activation");

        Assert.NotEqual(WriteOutcome.Committed, await database.WriteAsync(Write(running[0], 2)));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(running[1], 2)));
    }

    [Fact]
    public async Task A_command_that_times_out_opens_no_connection_for_a_cancel_request()
    {
        PostgresProxy proxy = StartProxy();
        await using ConnectionSource source = new(Options(proxy.Port).ConnectionString, login: null, ConnectionProfile.Storage);
        await using NpgsqlConnection connection = await source.OpenConnectionAsync();
        await using NpgsqlCommand command = new("SELECT 1", connection) { CommandTimeout = 1 };
        proxy.HoldRequests();

        NpgsqlException error = await Assert.ThrowsAsync<NpgsqlException>(() => command.ExecuteScalarAsync());

        Assert.IsType<TimeoutException>(error.InnerException);
        Assert.Equal(1, proxy.Connections);
        Assert.False(source.Route.HasSentCancelRequest);
    }

    [Fact]
    public async Task A_database_that_is_slower_than_the_timeout_makes_progress()
    {
        PeerDatabase database = await OpenBootstrappedAsync(WithShortTimeout(Options()));
        LoadedPeer peer = await ActivateAsync(database);
        await OnUpdateAsync("PERFORM pg_advisory_xact_lock(1), pg_sleep(0.25)");
        // The lock makes the first write time out even if its timer fires late.
        await ExecuteAsync("SELECT pg_advisory_lock(1)");
        Assert.NotEqual(WriteOutcome.Committed, await database.WriteAsync(Write(peer)).WaitAsync(WaitTimeout));
        await ExecuteAsync("SELECT pg_advisory_unlock(1)");

        await WriteUntilCommittedAsync(database, await ReactivatedAsync(database, peer));
    }

    [Fact]
    public async Task A_reactivation_ends_only_the_abandoned_backend_that_locks_its_row()
    {
        PeerDatabase database = await OpenBootstrappedAsync(WithShortTimeout(Options()));
        LoadedPeer peer = await ActivateAsync(database);
        await ExecuteAsync("BEGIN; SELECT FROM coordinator.peer WHERE peer_id = 2 FOR UPDATE");
        await using NpgsqlConnection abandoned = await Server.ConnectAsync(Database);
        await using var update = new NpgsqlCommand(
            "BEGIN; SELECT FROM coordinator.peer WHERE peer_id = 1 FOR UPDATE; UPDATE coordinator.peer SET write_seq = 9 WHERE peer_id = 1", abandoned);
        await update.ExecuteNonQueryAsync();

        Assert.Equal(peer.WriteSeq, (await ReactivatedAsync(database, peer)).WriteSeq);
        await ExecuteAsync("COMMIT");
    }

    [Fact]
    public async Task A_full_disk_is_reported_until_a_write_succeeds()
    {
        PeerDatabase database = await OpenBootstrappedAsync();
        LoadedPeer peer = await ActivateAsync(database);
        await OnUpdateAsync("RAISE disk_full");

        Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer)));
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        Assert.Contains("disk is full", database.Outage.Problem, StringComparison.Ordinal);

        await ExecuteAsync("DROP FUNCTION public.fault CASCADE");
        await WriteUntilCommittedAsync(database, peer);
        Assert.Null(database.Outage.Problem);
    }

    [Fact]
    public async Task A_requested_check_detects_a_hung_database_before_any_command_times_out()
    {
        PostgresProxy proxy = StartProxy();
        PeerDatabase database = await OpenAsync(WithShortTimeout(Options(proxy.Port)));
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check");
        proxy.HoldRequests();

        database.RequestCheck();

        await UntilAsync(() => Task.FromResult(!database.IsResponsive), "the overdue check");
        proxy.Release();
        await UntilAsync(() => Task.FromResult(database.IsResponsive), "the response");
    }

    private static PeerDatabaseOptions WithShortTimeout(PeerDatabaseOptions options) =>
        options with { WriteTimeout = TimeSpan.FromMilliseconds(100), CommandTimeout = TimeSpan.FromHours(1), CheckInterval = TimeSpan.FromHours(1) };

    private static async Task<LoadedPeer> WriteUntilCommittedAsync(PeerDatabase database, LoadedPeer peer)
    {
        for (int attempts = 1; await database.WriteAsync(Write(peer)) != WriteOutcome.Committed; attempts++)
        {
            Assert.True(attempts < 20, "The write never commits.");
            peer = await ReactivatedAsync(database, peer);
        }
        return peer;
    }

    private Task EndConnectionsAsync() =>
        ExecuteAsync("SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = current_database() AND pid <> pg_backend_pid()");

    private Task OnUpdateAsync(string statement) => ExecuteAsync(
        $"""
        CREATE FUNCTION public.fault() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {statement}; RETURN NEW; END $$;
        CREATE TRIGGER fault BEFORE UPDATE ON coordinator.peer FOR EACH ROW EXECUTE FUNCTION public.fault()
        """);
}
