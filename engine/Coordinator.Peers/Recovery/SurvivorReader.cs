using System.Diagnostics;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Npgsql;

namespace Coordinator.Grains.Recovery;

/// <summary>
/// Reads all that a stopped silo's database holds, verified row by row and read-only. Nothing is changed:
/// no activation, no migration.
/// </summary>
public static class SurvivorReader
{
    /// <summary>For so long PostgreSQL may still list connections of a silo that has just stopped.</summary>
    private static readonly TimeSpan FarewellMax = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan FarewellInterval = TimeSpan.FromMilliseconds(20);

    /// <param name="source">What it is called to a person.</param>
    /// <exception cref="RecoveryException">It holds no cluster, or somebody is using it.</exception>
    /// <exception cref="NpgsqlException">It cannot be read.</exception>
    public static async Task<SurvivingDatabase> ReadAsync(
        string source, string connectionString, CancellationToken cancellationToken)
    {
        var settings = new NpgsqlConnectionStringBuilder(connectionString) { Pooling = false, CommandTimeout = 0 };
        await using var connection = new NpgsqlConnection(settings.ConnectionString);
        await connection.OpenAsync(cancellationToken);
        await RequireUnusedAsync(connection, source, cancellationToken);
        return await ReadInUseAsync(source, connection, cancellationToken)
            ?? throw new RecoveryException($"{source} holds no cluster.");
    }

    /// <summary>As it is at this moment, though silos may run: what they write meanwhile is not in it.</summary>
    /// <param name="connection">It is of no use afterwards.</param>
    /// <returns>Null: there was never a cluster, though a silo may have made its tables.</returns>
    /// <inheritdoc cref="ReadAsync(string, string, CancellationToken)"/>
    internal static async Task<SurvivingDatabase?> ReadInUseAsync(
        string source, NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await BeginAsync(connection, cancellationToken);
        try
        {
            return await Migrator.ReadVersionAsync(connection, SchemaMigrations.Version) == 0
                ? null
                : await ReadAsync(source, connection, cancellationToken);
        }
        catch (DatabaseRefusedException e)
        {
            // What names the cluster and its peers is damaged itself, or a later program's.
            throw new RecoveryException($"{source} cannot be recovered from: {e.Message}");
        }
        catch (PostgresException e) when (DescribeDamage(e) is { } damage)
        {
            throw new RecoveryException($"{source} cannot be recovered from: what names the cluster and its peers is damaged. {damage}.");
        }
    }

    private static async Task<SurvivingDatabase?> ReadAsync(
        string source, NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        if (await ClusterStore.ReadAsync(connection) is not { } cluster)
            return null;
        List<Survivor> survivors = [];
        List<DamagedPeer> damaged = [];
        foreach (StoredPeer peer in cluster.Peers)
        {
            string? damage;
            try
            {
                Survivor survivor = await ReadPeerAsync(source, cluster.ClusterId, connection, peer.Key, cancellationToken);
                damage = survivor.Damage;
                survivors.Add(survivor);
            }
            catch (Exception e) when ((damage = DescribeDamage(e)) is not null)
            {
                // Nothing of it is left that could be gone on from.
            }
            if (damage is null)
                continue;
            damaged.Add(new DamagedPeer(source, peer.Key, damage));
            await BeginAgainAsync(connection, cancellationToken);
        }
        return new SurvivingDatabase(source, cluster.ClusterId, survivors, damaged) { Groups = cluster.Groups };
    }

    /// <summary>
    /// A transaction that ends with the connection. It reads by the primary keys alone: a damaged page is met only by who asks for a row in
    /// it, and after all rows before that.
    /// </summary>
    private static async Task BeginAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await using var begin = new NpgsqlCommand(
            """
            BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
            SET LOCAL enable_seqscan = off;
            SET LOCAL enable_bitmapscan = off
            """,
            connection);
        await begin.ExecuteNonQueryAsync(cancellationToken);
    }

    /// <summary>An error of the server has ended the transaction, and the driver gives up the connection for one of this kind.</summary>
    private static async Task BeginAgainAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        await connection.CloseAsync();
        await connection.OpenAsync(cancellationToken);
        await BeginAsync(connection, cancellationToken);
    }

    /// <summary>
    /// What the snapshot holds is not taken from the log as well: it is only kept for slow followers. Of a damaged log there is
    /// what comes before the damage. Wherever that is, a silo would not start the peer: so it is no voter here either.
    /// </summary>
    private static async Task<Survivor> ReadPeerAsync(
        string source, Guid clusterId, NpgsqlConnection connection, PeerKey key, CancellationToken cancellationToken)
    {
        // Of the same moment as the list of peers.
        PeerRow row = (await PeerRow.ReadAsync(connection, key))!;
        ReadOnlyMemory<byte> snapshot = await SnapshotChunks.ReadAsync(connection, key, row.Snapshot);
        List<Entry> single = [], batched = [], entries = [];
        // Each table as far as it goes: damage in one takes nothing of the other that comes before it.
        string? damage = await TryAsync(() => LogReader.ReadSingleAsync(connection, key, row.Snapshot.Index, single));
        string? batchDamage = await TryAsync(() => LogReader.ReadBatchedAsync(connection, key, row.Snapshot.Index, batched));
        damage ??= batchDamage;
        try
        {
            LogReader.Merge(row, single, batched, entries);
        }
        catch (CorruptRowException e)
        {
            damage ??= e.Row;
            // The first may be missing, and there may be some that the row doesn't know.
            if (entries.Count > 0 && entries[0].Index != row.Snapshot.Index + 1)
                entries.Clear();
            entries.RemoveAll(entry => entry.Index > row.LastIndex);
        }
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

    /// <summary>Nobody waits for a better moment here: what can't be read is given up.</summary>
    private static string? DescribeDamage(Exception problem) =>
        DamagedStorage.Describe(problem) ?? DamagedStorage.DescribeIfItLasts(problem);

    // A silo that runs may have a quorum, and writes on while this reads.
    private static async Task RequireUnusedAsync(
        NpgsqlConnection connection, string source, CancellationToken cancellationToken)
    {
        await using var command = new NpgsqlCommand(
            """
            SELECT count(*) FROM pg_stat_activity
            WHERE datname = current_database() AND pid <> pg_backend_pid() AND backend_type = 'client backend'
            """,
            connection);
        long began = Stopwatch.GetTimestamp();
        while (await command.ExecuteScalarAsync(cancellationToken) is long and > 0 and var others)
        {
            if (Stopwatch.GetElapsedTime(began) > FarewellMax)
            {
                throw new RecoveryException(
                    $"{source} is in use: {others} other connections. Stop its silo, and whoever else looks at it.");
            }
            await Task.Delay(FarewellInterval, cancellationToken);
        }
    }
}
