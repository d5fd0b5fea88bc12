using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Storage;

/// <summary>
/// Tests how reactivating a peer resolves a write with an unknown outcome, whether the write committed, failed or is
/// still pending (safety rule 4).
/// </summary>
public sealed class InDoubtTests(PostgresServer server) : StorageTest(server)
{
    private const string WriterIs =
        "SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND query LIKE '/* write */%'";

    [Fact]
    public async Task Reactivation_finds_a_commit_whose_response_was_lost()
    {
        PostgresProxy proxy = StartProxy();
        PeerDatabase database = await OpenBootstrappedAsync(Options(proxy.Port));
        LoadedPeer peer = await ActivateAsync(database);
        await database.WriteAsync(Write(peer, 1, null, Entry(11)));

        proxy.HoldResponses();
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, 2, null, Entry(12)));
        await UntilAsync("SELECT write_seq = 2 FROM coordinator.peer WHERE peer_id = 1");
        proxy.CutClients();

        Assert.Equal(WriteOutcome.Unknown, await write);
        LoadedPeer again = await ReactivatedAsync(database, peer, 1);
        Assert.Equal((peer.Epoch + 1, 2), (again.Epoch, again.WriteSeq));
        Assert.Equal(["11:1:x", "12:1:x"], Texts(again));
    }

    [Fact]
    public async Task Write_whose_backend_is_terminated_before_commit_has_an_unknown_outcome_and_is_not_stored()
    {
        PeerDatabase database = await OpenBootstrappedAsync();
        LoadedPeer peer = await ActivateAsync(database);
        PausedWrites paused = await PausedWrites.AtAsync(Admin, WriteStep.AtCommit);
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, 1, null, Entry(11)));
        await UntilAsync(PausedWrites.OneIsPaused);

        await ExecuteAsync($"SELECT pg_terminate_backend(({WriterIs}))");

        Assert.Equal(WriteOutcome.Unknown, await write);
        await paused.ReleaseAsync();
        LoadedPeer again = await ReactivatedAsync(database, peer);
        Assert.Empty(again.Entries);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(again, 1, null, Entry(11, data: "anew"))));
    }

    [Fact]
    public async Task Write_that_reaches_PostgreSQL_after_the_reactivation_is_rejected()
    {
        PostgresProxy proxy = StartProxy();
        LongTimerTimeProvider time = new();
        PeerDatabase database = await OpenBootstrappedAsync(Options(proxy.Port), time);
        LoadedPeer peer = await ActivateAsync(database);
        await database.WriteAsync(Write(peer, 1, null, Entry(11)));
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check, which also uses the proxy");

        long requested = proxy.RequestedBytes;
        proxy.HoldRequests();
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, 2, null, Entry(12, data: "late")));
        await UntilAsync(() => Task.FromResult(proxy.RequestedBytes > requested), "the write to reach the proxy");
        Assert.Equal(WriteOutcome.Unknown, await GivenUpAsync(write, time));
        Assert.Equal(1L, await QueryAsync<long>("SELECT write_seq FROM coordinator.peer WHERE peer_id = 1"));
        LoadedPeer again = await ReactivatedAsync(database, peer, 1);

        // Let the delayed write reach PostgreSQL only now. If the reactivation had only read the row without changing
        // the epoch, this write would still commit.
        long responded = proxy.ResponseBytes;
        proxy.Release();
        await UntilAsync(() => Task.FromResult(proxy.ResponseBytes > responded), "the response to the late batch");

        Assert.Equal(["11:1:x"], Texts(again));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(again, 1, null, Entry(12, data: "mine"))));
        Assert.Equal(["11:1:x", "12:1:mine"], Texts(await ActivateAsync(database)));
    }

    [Fact]
    [LinuxOnly]
    public async Task Write_to_a_frozen_backend_times_out_and_is_rejected_when_the_backend_resumes()
    {
        LongTimerTimeProvider time = new();
        PeerDatabaseOptions options = DirectOptions() with { WriteTimeout = TimeSpan.FromMinutes(1) };
        PeerDatabase database = await OpenBootstrappedAsync(options, time);
        LoadedPeer peer = await ActivateAsync(database);
        await database.WriteAsync(Write(peer, 1, null, Entry(11)));
        int writer = await QueryAsync<int>(WriterIs);
        PostgresServer.Signal(writer, "STOP");
        LoadedPeer again;
        try
        {
            time.Requested.Clear();
            Assert.Equal(
                WriteOutcome.Unknown, await GivenUpAsync(database.WriteAsync(Write(peer, 2, null, Entry(12, data: "late"))), time));
            Assert.Equal(options.WriteTimeout.TotalSeconds, time.Requested.Max().TotalSeconds, precision: 3);

            again = await ReactivatedAsync(database, peer, 1);
            Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(again, 1, null, Entry(12, data: "mine"))));
        }
        finally
        {
            PostgresServer.Signal(writer, "CONT");
        }

        await UntilAsync($"SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = {writer})");
        Assert.Equal(["11:1:x", "12:1:mine"], Texts(await ActivateAsync(database)));
    }

    [Fact]
    [LinuxOnly]
    public async Task Peer_is_unavailable_while_a_frozen_backend_locks_its_row_and_recovers_afterward()
    {
        LongTimerTimeProvider time = new();
        PeerDatabase database = await OpenBootstrappedAsync(time: time);
        LoadedPeer peer = await ActivateAsync(database);
        PausedWrites paused = await PausedWrites.AtAsync(Admin, WriteStep.AfterRowLock);
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, 1, null, Entry(11)));
        await UntilAsync(PausedWrites.OneIsPaused);
        int writer = await QueryAsync<int>(WriterIs);
        PostgresServer.Signal(writer, "STOP");
        try
        {
            Assert.Equal(WriteOutcome.Unknown, await GivenUpAsync(write, time));
            Assert.IsType<ActivationResult.Unavailable>(await GivenUpAsync(ReactivateAsync(database, peer), time));
        }
        finally
        {
            PostgresServer.Signal(writer, "CONT");
        }

        await paused.ReleaseAsync();
        await ReactivatedAsync(database, peer);
    }

    [Fact]
    public async Task Retried_reactivation_recognizes_its_own_earlier_attempt_whose_response_was_lost()
    {
        LongTimerTimeProvider time = new();
        PeerDatabase database = await OpenBootstrappedAsync(time: time);
        LoadedPeer peer = await ActivateAsync(database);
        await ReactivateWithLostResponseAsync(database, peer, time);

        Assert.Equal(3, (await ReactivatedAsync(database, peer)).Epoch);
    }

    [Fact]
    public async Task Retried_reactivation_returns_Superseded_if_another_activation_took_over_in_the_meantime()
    {
        LongTimerTimeProvider time = new();
        PeerDatabase database = await OpenBootstrappedAsync(time: time);
        LoadedPeer peer = await ActivateAsync(database);
        await ReactivateWithLostResponseAsync(database, peer, time);

        await ActivateAsync(await OpenAsync());

        Assert.Equal(new ActivationResult.Superseded(3), await ReactivateAsync(database, peer));
    }

    [Fact]
    public async Task Reactivation_from_an_outdated_epoch_is_superseded()
    {
        PeerDatabase database = await OpenBootstrappedAsync();
        LoadedPeer peer = await ActivateAsync(database);
        await ReactivatedAsync(database, peer);

        Assert.Equal(new ActivationResult.Superseded(2), await ReactivateAsync(database, peer));
    }

    [Fact]
    public async Task Old_activation_is_superseded_when_a_restored_database_assigns_the_same_epoch_to_a_new_activation()
    {
        PeerDatabase hanging = await OpenBootstrappedAsync();
        LoadedPeer old = await ActivateAsync(hanging);

        // Simulate a database restore by resetting the row to its state before the activation.
        await ExecuteAsync("UPDATE coordinator.peer SET epoch = epoch - 1, activation = gen_random_uuid() WHERE peer_id = 1");
        PeerDatabase database = await OpenAsync();
        LoadedPeer peer = await ActivateAsync(database);
        Assert.Equal(old.Epoch, peer.Epoch);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));

        Assert.Equal(new ActivationResult.Superseded(peer.Epoch), await ReactivateAsync(hanging, old));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 2, null, Entry(12))));
    }

    [Theory]
    [InlineData("SIGINT", false)]
    [InlineData("SIGKILL", true)]
    public async Task No_acknowledged_write_is_lost_when_the_server_stops_under_load(string signal, bool kill)
    {
        PeerDatabase database = await OpenBootstrappedAsync();
        LoadedPeer peer = await ActivateAsync(database);
        var acknowledged = new List<long>();
        Task down = Task.CompletedTask;
        long index = SnapshotIndex;
        WriteOutcome outcome;
        int number = 0;
        do
        {
            index++;
            number++;
            outcome = await database.WriteAsync(Write(peer, number, null, Entry(index)));
            if (outcome == WriteOutcome.Committed)
            {
                acknowledged.Add(index);
            }

            if (number == 20)
            {
                down = kill ? Server.KillAsync() : Server.StopAsync();
            }
        }
        while (outcome == WriteOutcome.Committed);

        await down;
        Assert.True(outcome is WriteOutcome.Unknown or WriteOutcome.Failed, $"{signal}: {outcome}");
        Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer, number, null, Entry(index))));
        Assert.IsType<ActivationResult.Unavailable>(await ReactivateAsync(database, peer, acknowledged.Count));
        Assert.Null(await database.ReadEpochAsync(Key(1)));

        await Server.StartAsync();
        LoadedPeer again = await ReactivatedAsync(database, peer, acknowledged.Count);
        Assert.Equal(acknowledged, again.Entries.Select(e => e.Index).Take(acknowledged.Count));
        Assert.Equal(
            WriteOutcome.Committed, await database.WriteAsync(Write(again, 1, null, Entry(again.Entries[^1].Index + 1))));
    }

    [Fact]
    public async Task Connection_that_breaks_between_two_commands_counts_as_a_database_failure()
    {
        await using var connections = new DatabaseConnectionPool(Options(), TimeProvider.System);

        Exception? broken = await Record.ExceptionAsync(() => connections.UseAsync(
            async connection =>
            {
                await using var first = new NpgsqlCommand("SELECT pg_terminate_backend(pg_backend_pid())", connection);
                await Assert.ThrowsAsync<PostgresException>(first.ExecuteNonQueryAsync);
                await using var second = new NpgsqlCommand("SELECT 1", connection);
                return await second.ExecuteNonQueryAsync();
            },
            CancellationToken.None));

        Assert.True(DatabaseConnectionPool.IsFault(broken!), $"{broken}");
    }

    /// <summary>
    /// Performs a reactivation that commits without the client seeing the result. The client times out while the
    /// statement waits for the row lock, and the statement commits afterward.
    /// </summary>
    /// <remarks>
    /// PostgreSQL aborts a statement when its client has been disconnected for 2 s. On a busy machine, the abort can
    /// happen before the row lock is released. In that case, the method tries again.
    /// </remarks>
    private async Task ReactivateWithLostResponseAsync(PeerDatabase database, LoadedPeer peer, LongTimerTimeProvider time)
    {
        const string Waits = """
            SELECT EXISTS (SELECT FROM pg_stat_activity
            WHERE datname = current_database() AND state = 'active' AND pid <> pg_backend_pid() AND query LIKE 'UPDATE coordinator.peer%'
            """;
        await UntilAsync(
            async () =>
            {
                await using (await LockRowAsync())
                {
                    Task<ActivationResult> waiting = ReactivateAsync(database, peer);
                    await UntilAsync(Waits + " AND wait_event_type = 'Lock')");
                    Assert.IsType<ActivationResult.Unavailable>(await GivenUpAsync(waiting, time));
                }
                await UntilAsync(async () => !await QueryAsync<bool>(Waits + ")"), "the statement's end");
                return await QueryAsync<bool>("SELECT epoch = 2 FROM coordinator.peer WHERE peer_id = 1");
            },
            "a reactivation that commits after its timeout");
    }

    private async Task<IAsyncDisposable> LockRowAsync()
    {
        var locker = await Server.ConnectAsync(Database);
        await using var command = locker.CreateCommand();
        command.CommandText = "BEGIN; SELECT FROM coordinator.peer WHERE peer_id = 1 FOR UPDATE";
        await command.ExecuteNonQueryAsync();
        return locker;
    }
}
