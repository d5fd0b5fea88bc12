using Coordinator.Grains.Storage;
using Coordinator.Replica.Storage;
using Coordinator.Tests.Postgres;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;

namespace Coordinator.Tests.Storage;

/// <summary>Tests writes while another session's transaction keeps old versions of the peer rows alive.</summary>
public sealed class OpenTransactionTests(PostgresServer server) : StorageTest(server)
{
    private const int Writes = 200;
    private const string Statistics = "FROM pg_stat_user_tables JOIN pg_statio_user_tables USING (relid) WHERE relid = 'coordinator.peer'::regclass";

    [Theory]
    [InlineData(true, false)]
    [InlineData(false, false)]
    [InlineData(true, true)]
    [Trait("Category", "Slow")]
    public async Task Writes_and_epoch_checks_do_not_read_the_old_versions_of_the_peer_row(bool hasBatches, bool replacesEntries)
    {
        const int OldVersions = 10_000;
        HasBatches = hasBatches;
        await OpenBootstrappedAsync(DirectOptions());
        await using NpgsqlConnection report = await Server.ConnectAsync(Database);
        await using NpgsqlCommand begin = new("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1", report);
        await begin.ExecuteNonQueryAsync();
        await ExecuteAsync(
            $"""
            DO $$ DECLARE place tid := (SELECT ctid FROM coordinator.peer WHERE peer_id = 1); BEGIN
                SET LOCAL enable_seqscan = off;
                FOR i IN 1..{OldVersions} LOOP
                    UPDATE coordinator.peer SET owner = owner WHERE ctid = place RETURNING ctid INTO place;
                END LOOP;
            END $$;
            ANALYZE coordinator.peer
            """);
        await UntilAsync($"SELECT n_tup_upd >= {OldVersions} {Statistics}");
        long before = await QueryAsync<long>($"SELECT heap_blks_hit + heap_blks_read {Statistics}");

        await using (PeerDatabase database = await PeerDatabase.OpenAsync(DirectOptions(), TimeProvider.System, NullLoggerFactory.Instance, default))
        {
            LoadedPeer peer = await ActivateAsync(database);
            for (int i = 1; i <= Writes; i++)
            {
                Assert.Equal(peer.Epoch, (await database.ReadEpochAsync(peer.Key))?.EpochOf(peer.Key));
                Assert.Equal(WriteOutcome.Committed, await database.WriteAsync(Write(peer, i, null, Entry(SnapshotIndex + (replacesEntries ? 1 : i)))));
            }
        }

        // A backend reports its statistics at the latest when it exits.
        await UntilAsync($"SELECT n_tup_upd > {OldVersions + Writes} {Statistics}");
        await UntilAsync($"SELECT seq_scan + idx_scan >= {2 * Writes} {Statistics}");
        long reads = await QueryAsync<long>($"SELECT heap_blks_hit + heap_blks_read {Statistics}") - before;
        long pages = await QueryAsync<long>("SELECT pg_relation_size('coordinator.peer') / 8192");
        Assert.True(reads < Writes * pages / 2, $"{Writes} writes and epoch checks read {reads} pages of a table that has {pages}.");
    }
}
