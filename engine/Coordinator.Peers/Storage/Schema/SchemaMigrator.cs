using Coordinator.Grains.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Replica.State;
using Npgsql;

namespace Coordinator.Peers.Storage.Schema;

/// <summary>
/// Migrates a database forward to the schema of this Coordinator version. A migration step that requires a higher
/// feature level runs only after an operator has confirmed the upgrade.
/// </summary>
/// <remarks>Invariant: each step runs only once, even if several processes start concurrently.</remarks>
internal static class SchemaMigrator
{
    // The key of the advisory lock that serializes migrations. The value is arbitrary, but it must be the same in all
    // Coordinator versions.
    private const long AdvisoryLock = 0x436f_6f72_6469_6e61;

    /// <summary>Applies all pending steps that are allowed.</summary>
    /// <param name="steps">All migration steps.</param>
    /// <param name="level">
    /// The feature level of a peer that was loaded from this database. Steps that require a higher level are not
    /// considered.
    /// </param>
    /// <returns>The schema version before and after the migration.</returns>
    /// <exception cref="SchemaTooNewException">A newer version wrote the schema.</exception>
    /// <exception cref="InvalidDataException">The feature level of another peer cannot be read.</exception>
    public static async Task<(int Found, int Now)> MigrateAsync(
        NpgsqlConnection connection, IReadOnlyList<SchemaMigrationStep> steps, int level = FeatureLevels.First)
    {
        int found = await ReadVersionAsync(connection, steps.Count);
        int version = found;
        while (version < steps.Count && steps[version].Level <= level && await IsConfirmedAsync(connection, steps[version]))
        {
            version = await StepAsync(connection, steps, version);
        }

        return (found, version);
    }

    private static async Task<bool> IsConfirmedAsync(NpgsqlConnection connection, SchemaMigrationStep step) =>
        step.Level == FeatureLevels.First || await ReadLevelAsync(connection) >= step.Level;

    /// <summary>
    /// Returns the lowest feature level among the current snapshots of the peers. The feature level in a snapshot is up
    /// to date, because each peer takes a snapshot when its group's feature level is raised.
    /// </summary>
    public static async Task<int> ReadLevelAsync(NpgsqlConnection connection)
    {
        await using NpgsqlBatch read = ConnectionSource.CreateBatch(connection, new NpgsqlBatchCommand(
            """
            SELECT substring(data FOR $1) FROM coordinator.peer p JOIN coordinator.snapshot_chunk c
            ON (c.group_id, c.peer_id, c.epoch, c.snapshot_id, c.chunk) = (p.group_id, p.peer_id, p.snapshot_epoch, p.snapshot_id, 0)
            """));
        read.Add(CoordinationState.FeatureLevelBytes);
        await using NpgsqlDataReader reader = await read.ExecuteReaderAsync();
        int? lowest = null;
        while (await reader.ReadAsync())
        {
            int level = CoordinationState.PeekFeatureLevel(reader.GetFieldValue<byte[]>(0));
            lowest = Math.Min(lowest ?? level, level);
        }

        // A database without peers counts as being at the first feature level.
        return lowest ?? FeatureLevels.First;
    }

    private static async Task<int> StepAsync(NpgsqlConnection connection, IReadOnlyList<SchemaMigrationStep> steps, int from)
    {
        await using NpgsqlTransaction transaction = await connection.BeginAsync();
        await ExecuteAsync(connection, TableLockDeadlockGuard.WaitForAdvisoryLockSql(AdvisoryLock));

        // Read the schema version again under the lock. If another process has already applied this step, do not
        // continue with the next step, because its feature level may not be confirmed yet.
        int version = await ReadVersionAsync(connection, steps.Count);
        if (version == from)
        {
            if (version == 0)
            {
                await EmptiedSchemaDetector.RejectAsync(connection);
                await ExecuteAsync(
                    connection,
                    """
                    DO $$ BEGIN IF to_regnamespace('coordinator') IS NULL THEN CREATE SCHEMA coordinator; END IF; END $$;
                    CREATE TABLE coordinator.schema_version (
                        version     integer PRIMARY KEY,
                        applied_at  timestamptz NOT NULL DEFAULT now()
                    );
                    """);
            }

            // The step and its commit share a round trip. Otherwise, a process that stalls between them would keep the
            // step's table locks, and block the writes of all other processes.
            version++;
            await ExecuteAsync(connection, $"{steps[from].Sql}; INSERT INTO coordinator.schema_version (version) VALUES ({version}); COMMIT");
        }

        return version;
    }

    /// <summary>Returns the schema version, or 0 if the database has no Coordinator schema.</summary>
    /// <param name="known">The highest version that this build supports.</param>
    /// <exception cref="SchemaTooNewException">A newer version wrote the schema.</exception>
    public static async Task<int> ReadVersionAsync(NpgsqlConnection connection, int known)
    {
        // Query the catalog tables, because to_regclass can use a cache from before the advisory lock was acquired.
        await using var exists = new NpgsqlCommand(
            "SELECT EXISTS (SELECT FROM pg_tables WHERE schemaname = 'coordinator' AND tablename = 'schema_version')",
            connection);
        if (await exists.ExecuteScalarAsync() is not true)
        {
            return 0;
        }

        await using var read = new NpgsqlCommand(
            "SELECT coalesce(max(version), 0) FROM coordinator.schema_version", connection);
        int version = (int)(await read.ExecuteScalarAsync())!;
        return version <= known ? version : throw new SchemaTooNewException(version, known);
    }

    private static async Task ExecuteAsync(NpgsqlConnection connection, string sql)
    {
        await using NpgsqlBatch command = connection.CreateScript(sql);
        await command.ExecuteNonQueryAsync();
    }
}
