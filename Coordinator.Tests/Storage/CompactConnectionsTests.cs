using System.Collections.Concurrent;
using System.Diagnostics;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Postgres;
using Npgsql;

namespace Coordinator.Tests.Storage;

/// <summary>Tests the three storage connections of an application instance, and the spans of all connections.</summary>
public sealed class CompactConnectionsTests(PostgresServer server) : StorageTest(server)
{
    private const string Others = "FROM pg_stat_activity WHERE datname = current_database() AND backend_type = 'client backend' AND pid <> pg_backend_pid()";
    private const string IsBlocked = "SELECT EXISTS (SELECT FROM pg_locks WHERE NOT granted AND pg_backend_pid() = ANY (pg_blocking_pids(pid)))";

    [Fact]
    public async Task Blocked_snapshot_writes_share_one_connection_and_delay_neither_writes_nor_epoch_reads()
    {
        PeerDatabase database = await OpenCompactAsync();
        LoadedPeer peer = await ActivateAsync(database);
        await ExecuteAsync("BEGIN; LOCK TABLE coordinator.snapshot_chunk");
        Task<bool>[] chunks =
            [.. Enumerable.Range(0, 10).Select(chunk => database.WriteSnapshotChunkAsync(peer.Key, peer.Epoch, 2, chunk, SnapshotData, default))];
        await UntilAsync(IsBlocked);

        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, entries: Entry(11))).WaitAsync(WaitTimeout));
        Assert.Equal(peer.Epoch, (await database.ReadEpochAsync(Key(1)).WaitAsync(WaitTimeout))?.EpochOf(peer.Key));

        await ExecuteAsync("COMMIT");
        Assert.DoesNotContain(false, await Task.WhenAll(chunks));
        Assert.Equal(3, await QueryAsync<long>($"SELECT count(*) {Others}"));
    }

    [Fact]
    public async Task A_blocked_write_delays_neither_epoch_reads_nor_snapshot_writes()
    {
        PeerDatabase database = await OpenCompactAsync();
        LoadedPeer peer = await ActivateAsync(database);
        await ExecuteAsync("BEGIN; LOCK TABLE coordinator.log");
        Task<WriteOutcome> write = database.WriteAsync(Write(peer, entries: Entry(11)));
        await UntilAsync(IsBlocked);

        Assert.Equal(peer.Epoch, (await database.ReadEpochAsync(Key(1)).WaitAsync(WaitTimeout))?.EpochOf(peer.Key));
        Assert.True(await database.WriteSnapshotChunkAsync(peer.Key, peer.Epoch, 2, 0, SnapshotData, default).WaitAsync(WaitTimeout));

        await ExecuteAsync("COMMIT");
        Assert.Equal(WriteOutcome.Committed, await write);
    }

    [Fact]
    public async Task The_connections_of_a_stopped_peer_are_closed_and_a_later_peer_can_write()
    {
        PeerDatabase database = await OpenCompactAsync();
        await database.WriteAsync(Write(await ActivateAsync(database), entries: Entry(11)));
        await database.ReadEpochAsync(Key(1));

        await database.CloseIdleAsync();

        await UntilAsync($"SELECT count(*) <= 1 {Others}");
        Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(await ActivateAsync(database), entries: Entry(12))));
    }

    [Fact]
    public async Task Connections_create_spans_only_if_the_switch_requests_them()
    {
        using Activity parent = new Activity("test").Start();
        ConcurrentQueue<Activity> spans = [];
        using ActivityListener listener = new()
        {
            ShouldListenTo = source => source.Name == "Npgsql",
            Sample = (ref ActivityCreationOptions<ActivityContext> span) =>
                span.TraceId == parent.TraceId ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStopped = spans.Enqueue,
        };
        ActivitySource.AddActivityListener(listener);

        await QueryThroughNewSourceAsync();
        Assert.Empty(spans);

        AppContext.SetSwitch(DataSourceFactory.TracingSwitch, true);
        try
        {
            await QueryThroughNewSourceAsync();
        }
        finally
        {
            AppContext.SetSwitch(DataSourceFactory.TracingSwitch, false);
        }
        Assert.NotEmpty(spans);
    }

    private async Task QueryThroughNewSourceAsync()
    {
        await using ConnectionSource source = new(Server.ConnectionString(Database), login: null, ConnectionProfile.Tables);
        await using NpgsqlConnection connection = await source.OpenConnectionAsync();
        await using NpgsqlCommand command = new("SELECT 1", connection);
        await command.ExecuteNonQueryAsync();
        await using NpgsqlBatch batch = connection.CreateBatch();
        batch.BatchCommands.Add(new NpgsqlBatchCommand("SELECT 1"));
        await batch.ExecuteNonQueryAsync();
    }

    // Connect directly even in a run through a pooler, because the tests count the server's connections.
    private Task<PeerDatabase> OpenCompactAsync() =>
        OpenBootstrappedAsync(Options() with { ConnectionString = Server.ConnectionString(Database), IsCompact = true });
}
