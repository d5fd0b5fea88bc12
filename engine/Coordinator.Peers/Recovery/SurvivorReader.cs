using System.Diagnostics;
using Coordinator.Grains.Recovery;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Health;
using Coordinator.Peers.Storage.Log;
using Coordinator.Peers.Storage.Rows;
using Coordinator.Peers.Storage.Schema;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Npgsql;

namespace Coordinator.Peers.Recovery;

/// <summary>
/// Reads and verifies all rows in the database of a stopped silo. Access is read-only, with no activation or migration.
/// </summary>
internal static class SurvivorReader
{
    /// <summary>How long PostgreSQL may still list the connections of a silo that has just stopped.</summary>
    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The idle time after which a connection no longer counts. PostgreSQL can list the connections of a lost machine
    /// for hours, whereas a running server uses one at every <see cref="PeerDatabaseOptions.CheckInterval"/>.
    /// </summary>
    private static readonly TimeSpan MaxIdleTime = TimeSpan.FromSeconds(75);

    private static readonly TimeSpan DisconnectPollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Reads all peers from a database that is not in use.</summary>
    /// <param name="source">The display name of the database.</param>
    /// <exception cref="RecoveryException">The database contains no cluster or is in use.</exception>
    /// <exception cref="NpgsqlException">The database cannot be read.</exception>
    public static async Task<SurvivingDatabase> ReadAsync(
        string source, string connectionString, CancellationToken cancellationToken)
    {
        await using ConnectionSource database = new(connectionString, login: null, ConnectionProfile.Inspection with { CommandSeconds = 0 });
        await using NpgsqlConnection connection = await database.OpenConnectionAsync(cancellationToken);
        await RequireUnusedAsync(connection, source, MaxIdleTime, cancellationToken);
        return await ReadInUseAsync(source, connection, verifiesAll: true, group: null, cancellationToken)
            ?? throw new RecoveryException($"{source} does not contain a cluster.");
    }

    /// <summary>
    /// Reads a point-in-time view of a database that silos may be using. Concurrent writes are not included.
    /// </summary>
    /// <param name="connection">An open connection, which cannot be reused afterward.</param>
    /// <param name="verifiesAll">Whether to also read the log entries that the snapshots already contain.</param>
    /// <param name="group">The only group to read, or <see langword="null"/> for all groups.</param>
    /// <returns><see langword="null"/> if the database never contained a cluster, even if its tables exist.</returns>
    /// <inheritdoc cref="ReadAsync(string,string,CancellationToken)"/>
    internal static async Task<SurvivingDatabase?> ReadInUseAsync(
        string source, NpgsqlConnection connection, bool verifiesAll, int? group, CancellationToken cancellationToken)
    {
        await BeginAsync(connection, cancellationToken);
        try
        {
            return await SchemaMigrator.ReadVersionAsync(connection, SchemaMigrations.Version) == 0
                ? null
                : await ReadAsync(source, connection, verifiesAll, group, cancellationToken);
        }
        catch (DatabaseRefusedException e)
        {
            // The rows that identify the cluster and its peers are corrupt or were written by a newer version.
            throw new RecoveryException($"Cannot recover from {source}: {e.Message}");
        }
        catch (PostgresException e) when (DescribeDamage(e) is { } damage)
        {
            throw new RecoveryException($"Cannot recover from {source}: the rows that identify the cluster and its peers are corrupt. {damage}.");
        }
    }

    private static async Task<SurvivingDatabase?> ReadAsync(
        string source, NpgsqlConnection connection, bool verifiesAll, int? group, CancellationToken cancellationToken)
    {
        if (await ClusterBootstrapStore.ReadAsync(connection) is not { } cluster)
            return null;
        List<Survivor> survivors = [];
        List<DamagedPeer> damaged = [];
        foreach (StoredPeer peer in cluster.Peers.Where(peer => group is null || peer.Key.Group == group))
        {
            string? damage;
            try
            {
                Survivor survivor = await ReadPeerAsync(source, cluster.ClusterId, connection, peer.Key, verifiesAll, cancellationToken);
                damage = survivor.Damage;
                survivors.Add(survivor);
            }
            catch (Exception e) when ((damage = DescribeDamage(e)) is not null)
            {
                // None of the peer's data is usable. The exception filter has already saved the error description. The
                // code below records the peer as corrupt.
            }
            if (damage is null)
                continue;
            damaged.Add(new DamagedPeer(source, peer.Key, damage));
            await BeginAgainAsync(connection, cancellationToken);
        }
        return new SurvivingDatabase(source, cluster.ClusterId, survivors, damaged) { Groups = cluster.Groups };
    }

    /// <summary>
    /// Begins a read-only transaction that lasts until the connection closes. The transaction forces primary key scans.
    /// A corrupt database page then affects only the queries that need a row on that page. Those queries still return
    /// all rows that precede the corrupt page.
    /// </summary>
    private static async Task BeginAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using NpgsqlBatch begin = connection.CreateScript(
            """
            BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
            SET LOCAL enable_seqscan = off;
            SET LOCAL enable_bitmapscan = off
            """);
        await begin.ExecuteNonQueryAsync(cancellationToken);
        // Elsewhere, the command timeout must limit the wait for each table instead of their sum.
        if (ConnectionSource.IsResettable(connection))
            await TableLockDeadlockGuard.ShareAllAsync(connection);
    }

    /// <summary>
    /// Reconnects and begins a new transaction. A corruption error aborts the transaction, and the driver closes the
    /// connection after such an error.
    /// </summary>
    private static async Task BeginAgainAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await connection.CloseAsync();
        await connection.OpenAsync(cancellationToken);
        await BeginAsync(connection, cancellationToken);
    }

    /// <summary>
    /// Reads the stored data of one peer. Log entries that are already contained in the snapshot are skipped, because
    /// they are kept only for slow followers. A corrupt log is read up to the first corrupt entry. A peer with any
    /// corruption does not count as a voter, because a silo would not start it.
    /// </summary>
    private static async Task<Survivor> ReadPeerAsync(
        string source, Guid clusterId, NpgsqlConnection connection, PeerKey key, bool verifiesAll, CancellationToken cancellationToken)
    {
        // The row exists, because it is read in the same transaction as the list of peers.
        PeerRow row = (await PeerRow.ReadAsync(connection, key))!;
        ReadOnlyMemory<byte> snapshot = await SnapshotChunkStore.ReadAsync(connection, key, row.Snapshot);
        List<Entry> single = [], batched = [], entries = [];
        // Log entries are stored in two tables. Read each table as far as possible, so that corruption in one table
        // does not discard earlier entries in the other.
        string? damage = await TryAsync(() => StoredRaftLogReader.ReadSingleAsync(connection, key, row.Snapshot.Index, single));
        string? batchDamage = await TryAsync(() => StoredRaftLogReader.ReadBatchedAsync(connection, key, row.Snapshot.Index, batched));
        damage ??= batchDamage;
        try
        {
            StoredRaftLogReader.Merge(row, single, batched, entries);
        }
        catch (CorruptRowException e)
        {
            damage ??= e.Row;
            // Keep only a usable prefix of the corrupt log. Discard all entries if they do not start right after the
            // snapshot, and discard entries beyond the last index in the peer's row.
            if (entries.Count > 0 && entries[0].Index != row.Snapshot.Index + 1)
                entries.Clear();
            entries.RemoveAll(entry => entry.Index > row.LastIndex);
        }
        if (verifiesAll)
            damage ??= await TryAsync(() => PeerLoader.ReadLogAsync(connection, row));
        return new Survivor(source, clusterId, new LoadedPeer(
            key, row.StorageId, row.Epoch, row.WriteSeq, row.HardState, new StoredSnapshot(row.Snapshot, snapshot), entries))
        {
            Damage = damage,
        };

        async Task<string?> TryAsync(Func<Task> read)
        {
            try
            {
                await read();
                return null;
            }
            catch (Exception e) when (DescribeDamage(e) is { } found)
            {
                await BeginAgainAsync(connection, cancellationToken);
                return found;
            }
        }
    }

    /// <summary>
    /// Describes a corruption error, or returns <see langword="null"/> for other errors. Recovery does not retry, so a
    /// possibly transient read error also counts as corruption.
    /// </summary>
    private static string? DescribeDamage(Exception problem) =>
        CorruptionDetector.Describe(problem) ?? CorruptionDetector.DescribeIfPersistent(problem);

    // Recovery requires that no silo uses the database. A running silo may still have a quorum, and would keep writing
    // during the read.
    internal static async Task RequireUnusedAsync(
        NpgsqlConnection connection, string source, TimeSpan maxIdleTime, CancellationToken cancellationToken)
    {
        await using var direct = new NpgsqlCommand($"SELECT {PostgresSessionConfigurator.IsOwnBackend(connection)}", connection);
        if (await direct.ExecuteScalarAsync(cancellationToken) is false)
        {
            await RequireUnchangedAsync(connection, source, cancellationToken);
            return;
        }

        await using var command = new NpgsqlCommand(
            """
            SELECT count(*) FROM pg_stat_activity
            WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_type = 'client backend'
                AND (state_change IS NULL OR state = 'disabled' OR wait_event_type IS DISTINCT FROM 'Client' OR state_change > now() - $1)
            """,
            connection);
        command.Parameters.Add(new NpgsqlParameter { Value = maxIdleTime });
        long began = Stopwatch.GetTimestamp();
        while (await command.ExecuteScalarAsync(cancellationToken) is long and > 0 and var others)
        {
            if (Stopwatch.GetElapsedTime(began) > CloseTimeout)
            {
                throw new RecoveryException(
                    $"{source} is in use by {others} other connections. Stop its Coordinator server and close all other connections to the database. "
                    + $"The connections of a lost machine are ignored after {Contracts.DurationFormat.Of(maxIdleTime)}.");
            }
            await Task.Delay(DisconnectPollInterval, cancellationToken);
        }
    }

    // A connection pooler keeps backends open without clients and shares them between clients, so the list of backends
    // does not show whether a silo runs. Only the silo's writes are visible.
    private static async Task RequireUnchangedAsync(NpgsqlConnection connection, string source, CancellationToken cancellationToken)
    {
        if (await SchemaMigrator.ReadVersionAsync(connection, int.MaxValue) == 0)
            return;
        await using var command = new NpgsqlCommand("SELECT coalesce(sum(epoch + write_seq), 0)::text FROM coordinator.peer", connection);
        object? before = await command.ExecuteScalarAsync(cancellationToken);
        await Task.Delay(CloseTimeout, cancellationToken);
        if (!Equals(before, await command.ExecuteScalarAsync(cancellationToken)))
            throw new RecoveryException($"{source} is in use, because a Coordinator server is writing to it. Stop that server.");
    }
}
