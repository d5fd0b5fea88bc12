using Coordinator.Grains.Orleans;
using Coordinator.Grains.Recovery;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Recovery;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Health;
using Coordinator.Peers.Storage.Log;
using Coordinator.Peers.Storage.Rollbacks.Markers;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Client;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;

namespace Coordinator.Tests.Storage;

/// <summary>
/// Tests that safety rules 3, 4, 6 and 7 hold behind PgBouncer. scripts/stress/pooler-run also runs the other storage
/// tests through it.
/// </summary>
public sealed class PoolerTests(PostgresServer server) : StorageTest(server)
{
    private const string OneBackend = "default_pool_size = 1";

    [Fact]
    public async Task A_direct_connection_sends_only_the_prepared_write()
    {
        await OpenBootstrappedAsync(DirectOptions());
        await using var connections = new DatabaseConnectionPool(DirectOptions(), TimeProvider.System);
        using MultiPeerWriteStatement statement = await MultiPeerWriteStatement.PrepareAsync(connections);

        await using NpgsqlBatch write = statement.Connection.CreateWrite("SELECT 1");
        await using var prepared = new NpgsqlCommand("SELECT count(*) FROM pg_prepared_statements", statement.Connection);

        Assert.Single(write.BatchCommands);
        Assert.Equal(3L, await prepared.ExecuteScalarAsync());
    }

    [Fact]
    public Task Every_commit_on_a_direct_connection_has_the_required_settings() => AssertSettingsOfAllWritesAsync(DirectOptions());

    [PgBouncerTheory]
    [InlineData("transaction", OneBackend)]
    [InlineData("session", "")]
    public async Task Every_commit_through_a_pooler_has_the_required_settings_and_leaves_no_session_state(string mode, string settings)
    {
        PgBouncer pooler = await StartPoolerAsync(mode, settings);

        await AssertSettingsOfAllWritesAsync(Through(pooler));

        Assert.Equal("", await pooler.ReadSessionStateAsync(Database));
    }

    [PgBouncerFact]
    public async Task A_takeover_fences_the_writes_and_reads_of_the_old_activation_on_the_same_backend()
    {
        PgBouncer pooler = await StartPoolerAsync(settings: OneBackend);
        PeerDatabase database = await OpenBootstrappedAsync(Through(pooler));
        LoadedPeer old = await ActivateAsync(database);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(old, 1, null, Entry(11))));
        Assert.Equal(old.Epoch, (await database.ReadEpochAsync(old.Key))?.EpochOf(old.Key));

        LoadedPeer next = await ActivateAsync(await OpenAsync(Through(pooler)));

        Assert.Equal(next.Epoch, (await database.ReadEpochAsync(old.Key))?.EpochOf(old.Key));
        Assert.Equal(WriteOutcome.Fenced, await database.WriteAsync(Write(old, 2, null, Entry(12))));
    }

    [PgBouncerFact]
    public async Task A_write_that_its_backend_receives_after_the_reactivation_is_rejected()
    {
        await using var proxy = new PostgresProxy(Server.SocketPath);
        LongTimerTimeProvider time = new();
        PeerDatabase database = await OpenBootstrappedAsync(Through(await StartPoolerAsync(settings: OneBackend, proxy: proxy)), time);
        LoadedPeer peer = await ActivateAsync(database);
        await database.WriteAsync(Write(peer, 1, null, Entry(11)));
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check, which uses the same backend");
        await ExecuteAsync(
            """
            CREATE SEQUENCE public.writes;
            CREATE FUNCTION public.count() RETURNS trigger LANGUAGE plpgsql AS $$
            BEGIN IF current_query() LIKE '/* write */%' THEN PERFORM nextval('public.writes'); END IF; RETURN NULL; END $$;
            CREATE TRIGGER count AFTER UPDATE ON coordinator.peer FOR EACH STATEMENT EXECUTE FUNCTION public.count()
            """);

        long requested = proxy.RequestedBytes;
        proxy.HoldRequests();
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, 2, null, Entry(12, data: "late")));
        await UntilAsync(() => Task.FromResult(proxy.RequestedBytes > requested), "the write to leave the pooler");
        Assert.Equal(WriteOutcome.Unknown, await GivenUpAsync(write, time));
        LoadedPeer again = Activated(await ReactivateAsync(database, peer, 1));
        proxy.Release();
        await UntilAsync("SELECT is_called FROM public.writes");

        Assert.Equal(["11:1:x"], Texts(again));
        Assert.Equal(["11:1:x"], Texts(await ActivateAsync(database)));
    }

    [PgBouncerFact]
    public async Task A_reactivation_waits_for_a_write_whose_backend_outlives_the_socket_and_loads_its_entries()
    {
        await using var proxy = new PostgresProxy(Server.SocketPath);
        LongTimerTimeProvider time = new();
        PeerDatabase database = await OpenBootstrappedAsync(Through(await StartPoolerAsync(settings: OneBackend, proxy: proxy)), time);
        LoadedPeer peer = await ActivateAsync(database);
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check, which uses the same backend");
        PausedWrites paused = await PausedWrites.AtAsync(Admin, WriteStep.AtCommit);
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, 1, null, Entry(11, data: "late")));
        await UntilAsync(PausedWrites.OneIsPaused);

        // The proxy hides the disconnection from the backend, as a pooler does that lets a statement finish.
        proxy.HoldRequests();
        Assert.Equal(WriteOutcome.Unknown, await GivenUpAsync(write, time));
        Task<ActivationResult> reactivation = ReactivateAsync(database, peer);
        await UntilAsync("SELECT EXISTS (SELECT FROM pg_locks WHERE locktype = 'transactionid' AND NOT granted)");
        await paused.ReleaseAsync();

        Assert.Equal(["11:1:late"], Texts(Activated(await reactivation)));
    }

    [PgBouncerFact]
    public async Task A_write_has_an_unknown_outcome_if_the_pooler_loses_its_backend()
    {
        await using var proxy = new PostgresProxy(Server.SocketPath);
        PeerDatabase database = await OpenBootstrappedAsync(Through(await StartPoolerAsync(proxy: proxy)));
        LoadedPeer peer = await ActivateAsync(database);
        PausedWrites paused = await PausedWrites.AtAsync(Admin, WriteStep.AtCommit);
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, 1, null, Entry(11)));
        await UntilAsync(PausedWrites.OneIsPaused);

        proxy.CutClients();

        Assert.Equal(WriteOutcome.Unknown, await write);
        await paused.ReleaseAsync();
        await UntilAsync("SELECT write_seq = 1 FROM coordinator.peer WHERE peer_id = 1");
    }

    [PgBouncerFact]
    public async Task A_server_that_changes_behind_an_open_connection_is_checked_before_any_write()
    {
        PeerDatabase database = await OpenBootstrappedAsync(Through(await StartPoolerAsync()));
        LoadedPeer peer = await ActivateAsync(database);
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
        await UntilAsync(() => Task.FromResult(database.Health.System != 0), "the first health check");
        await Server.StopAsync();
        await Server.StartAsync("fsync=off");
        try
        {
            Assert.Equal(WriteOutcome.Failed, await database.WriteAsync(Write(peer, 2, null, Entry(12))));
            ActivationResult.Unavailable unavailable = Assert.IsType<ActivationResult.Unavailable>(await ReactivateAsync(database, peer, 1));
            Assert.Contains("fsync is off", $"{unavailable}", StringComparison.Ordinal);
        }
        finally
        {
            await Server.StopAsync();
            await Server.StartAsync();
        }
    }

    [PgBouncerFact]
    public async Task The_default_login_delay_of_PgBouncer_is_named_as_the_cause_of_an_outage()
    {
        PostgresProxy proxy = new(Server.SocketPath);
        PeerDatabase database = await OpenAsync(Through(await StartPoolerAsync(proxy: proxy)) with { WriteTimeout = TimeSpan.FromMilliseconds(200) });
        await UntilAsync(async () => await database.ReadEpochAsync(Key(1)) is not null, "an epoch read");

        await proxy.DisposeAsync();

        // The first query waits in the pooler. PgBouncer rejects the later ones with an error of its own.
        await UntilAsync(
            async () => await database.ReadEpochAsync(Key(1)) is null && database.Outage.Description is { } outage
                && outage.Contains("server_login_retry = 1", StringComparison.Ordinal) && !outage.Contains("free backend", StringComparison.Ordinal),
            "the remedy");
    }

    [PgBouncerFact]
    [Trait("Category", "Slow")]
    public async Task Opening_waits_while_the_pooler_has_no_server_but_not_for_a_wrong_password()
    {
        PgBouncer pooler = await StartPoolerAsync(settings: "client_login_timeout = 0.3");
        TaskCompletionSource waits = new(TaskCreationOptions.RunContinuationsAsynchronously);
        await using ConnectionSource source = new(pooler.ConnectionString(Database), login: null, ConnectionProfile.Tables);
        await Server.StopAsync();
        Task installing = OrleansTables.InstallAsync(source, CancellationToken.None, new RecordedLog(_ => waits.TrySetResult()));
        Assert.Same(waits.Task, await Task.WhenAny(waits.Task, installing));
        await Server.StartAsync();
        await installing;

        PeerDatabaseOptions wrong = Options() with { ConnectionString = $"{(await StartPoolerAsync()).ConnectionString(Database)};Password=wrong" };
        DatabaseRefusedException rejection = await Assert.ThrowsAsync<DatabaseRefusedException>(() => OpenAsync(wrong));
        Assert.Contains("authentication failed", rejection.Message, StringComparison.Ordinal);
    }

    [PgBouncerFact]
    [Trait("Category", "Slow")]
    public async Task Recovery_ignores_the_idle_backends_of_a_pooler_but_rejects_a_database_that_is_being_written()
    {
        PgBouncer pooler = await StartPoolerAsync();
        PeerDatabase database = await OpenBootstrappedAsync(Through(pooler));
        Task<SurvivingDatabase> ReadAsync() => SurvivorReader.ReadAsync("the database", pooler.ConnectionString(Database), CancellationToken.None);

        Task<SurvivingDatabase> reading = ReadAsync();
        await UntilAsync(async () => await ActivateAsync(database) is not null && reading.IsCompleted, "the end of the read");

        Assert.Contains("is in use", (await Assert.ThrowsAsync<RecoveryException>(() => reading)).Message, StringComparison.Ordinal);
        Assert.Equal(3, (await ReadAsync()).Survivors.Count);
    }

    [Fact]
    public void An_internal_error_of_a_pooler_is_an_outage_and_never_damage()
    {
        PostgresException pooler = new("connection to the database is not available", "FATAL", "FATAL", PostgresErrorCodes.InternalError);
        PostgresException postgres = new("invalid memory alloc request size", "ERROR", "ERROR", PostgresErrorCodes.InternalError, file: "mcxt.c");

        Assert.True(pooler.IsPoolerOutage());
        Assert.Null(CorruptionDetector.DescribeIfPersistent(pooler));
        Assert.NotNull(CorruptionDetector.DescribeIfPersistent(postgres));
    }

    private PeerDatabaseOptions Through(PgBouncer pooler) => Options() with { ConnectionString = pooler.ConnectionString(Database) };

    /// <summary>
    /// Gives the database unsafe defaults, runs each kind of write, and checks the settings that each commit had.
    /// </summary>
    private async Task AssertSettingsOfAllWritesAsync(PeerDatabaseOptions options)
    {
        string[] tables =
        [
            "coordinator.cluster", "coordinator.log", "coordinator.log_batch", "coordinator.peer", "coordinator.peer_addition", "coordinator.silo",
            "coordinator.snapshot_chunk", "coordinator_orleans.peer_witness",
        ];
        await TakeAllStepsAsync();
        await ExecuteAsync(
            $"""
            ALTER DATABASE {Database} SET synchronous_commit = off;
            ALTER DATABASE {Database} SET statement_timeout = '10min';
            ALTER DATABASE {Database} SET client_min_messages = error;
            ALTER DATABASE {Database} SET default_transaction_isolation = 'serializable';
            CREATE TABLE public.commits (name text, settings text);
            CREATE FUNCTION public.record() RETURNS trigger LANGUAGE plpgsql AS $$
            BEGIN
                INSERT INTO public.commits VALUES (TG_TABLE_SCHEMA || '.' || TG_TABLE_NAME, concat_ws(', ',
                    current_setting('synchronous_commit'), current_setting('statement_timeout'), current_setting('client_min_messages'),
                    current_setting('transaction_isolation')));
                RETURN NULL;
            END $$
            """);
        await OrleansTables.InstallAsync(options.ConnectionString, CancellationToken.None);
        foreach (string table in tables)
        {
            await ExecuteAsync(
                $"CREATE CONSTRAINT TRIGGER record AFTER INSERT OR UPDATE OR DELETE ON {table} INITIALLY DEFERRED "
                + "FOR EACH ROW EXECUTE FUNCTION public.record()");
        }

        PeerDatabase database = await OpenAsync(options);
        await database.ClaimForSiloAsync("silo", CancellationToken.None);
        await database.BootstrapAsync(Guid.NewGuid(), 1, [NewPeer(1)], CancellationToken.None);
        LoadedPeer peer = Activated(await ReactivateAsync(database, await ActivateAsync(database)));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 1, null, Entry(11))));
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, 2, null, Entry(12))));
        Assert.NotNull(await database.ReadEpochAsync(Key(1)));
        Assert.True(await database.WriteSnapshotChunkAsync(Key(9), 1, 1, 0, SnapshotData, CancellationToken.None));
        await database.DeleteSnapshotsExceptAsync(peer.Key, peer.Snapshot.Pointer, CancellationToken.None);
        var addition = new PeerAddition(Key(2), Guid.NewGuid(), Guid.NewGuid(), StaysLearner: false);
        await database.AddPeerAsync(addition.Key, addition.StorageId, SnapshotData, CancellationToken.None);
        await database.WriteAdditionAsync(addition, CancellationToken.None);
        Assert.True(await database.RemovePeerAsync(addition.Key, addition.StorageId, CancellationToken.None));
        await using (DurabilityMarkerTable markers = new(options, isOnSameServer: true, TimeProvider.System, NullLogger.Instance))
        {
            await markers.WriteAsync(peer.Key, new DurabilityMarkerContents(new StorageMark(peer.StorageId, 1, 0), default), CancellationToken.None);
            await markers.DeleteAsync(peer.Key, peer.StorageId, CancellationToken.None);
        }

        Assert.Equal(tables, await QueryAsync<string[]>("SELECT array_agg(DISTINCT name ORDER BY name) FROM public.commits"));
        Assert.Equal("on, 0, warning, read committed", await QueryAsync<string>("SELECT string_agg(DISTINCT settings, '; ') FROM public.commits"));
    }
}
