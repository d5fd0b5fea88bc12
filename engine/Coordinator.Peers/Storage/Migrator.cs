using Coordinator.Replica.State;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Brings a database to this program's schema, forward only, as far as operators have confirmed. Invariant: two starters never
/// run a step twice.
/// </summary>
internal static class Migrator
{
    // Any constant of the program's own will do; it is the same for all versions for all time.
    private const long AdvisoryLock = 0x436f_6f72_6469_6e61;

    /// <param name="steps">All that there are.</param>
    /// <param name="level">Of a peer that was loaded from here. No step of a higher one is looked at.</param>
    /// <returns>The version that was found, and the one that the database has now.</returns>
    /// <exception cref="SchemaTooNewException">A newer program wrote it.</exception>
    /// <exception cref="InvalidDataException">The level of another peer can't be read.</exception>
    public static async Task<(int Found, int Now)> MigrateAsync(
        NpgsqlConnection connection, IReadOnlyList<SchemaStep> steps, int level = FeatureLevels.First)
    {
        int found = await ReadVersionAsync(connection, steps.Count);
        int version = found;
        while (version < steps.Count && steps[version].Level <= level && await IsConfirmedAsync(connection, steps[version]))
        {
            version = await StepAsync(connection, steps, version);
        }

        return (found, version);
    }

    private static async Task<bool> IsConfirmedAsync(NpgsqlConnection connection, SchemaStep step) =>
        step.Level == FeatureLevels.First || await ReadLevelAsync(connection) >= step.Level;

    /// <summary>The lowest feature level among the snapshots in force: each peer takes one when its group's level rises.</summary>
    private static async Task<int> ReadLevelAsync(NpgsqlConnection connection)
    {
        await using var read = new NpgsqlCommand(
            """
            SELECT substring(data FOR $1) FROM coordinator.peer p JOIN coordinator.snapshot_chunk c
            ON (c.group_id, c.peer_id, c.epoch, c.snapshot_id, c.chunk) = (p.group_id, p.peer_id, p.snapshot_epoch, p.snapshot_id, 0)
            """,
            connection)
        {
            Parameters = { new() { Value = CoordinationState.FeatureLevelBytes } },
        };
        await using NpgsqlDataReader reader = await read.ExecuteReaderAsync();
        int? lowest = null;
        while (await reader.ReadAsync())
        {
            int level = CoordinationState.PeekFeatureLevel(reader.GetFieldValue<byte[]>(0));
            lowest = Math.Min(lowest ?? level, level);
        }

        // Of a database without a peer nobody has confirmed anything.
        return lowest ?? FeatureLevels.First;
    }

    private static async Task<int> StepAsync(NpgsqlConnection connection, IReadOnlyList<SchemaStep> steps, int from)
    {
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync();
        await ExecuteAsync(connection, $"SELECT pg_advisory_xact_lock({AdvisoryLock})");

        // Read again behind the lock: another starter may have taken this step meanwhile, and the next may not be confirmed.
        int version = await ReadVersionAsync(connection, steps.Count);
        if (version == from)
        {
            if (version == 0)
            {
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

            await ExecuteAsync(connection, steps[version].Sql);
            version++;
            await ExecuteAsync(connection, $"INSERT INTO coordinator.schema_version (version) VALUES ({version})");
        }

        await transaction.CommitAsync();
        return version;
    }

    /// <summary>0: the database is not this program's.</summary>
    /// <param name="known">The highest version that is no newer program's.</param>
    /// <exception cref="SchemaTooNewException">A newer program wrote it.</exception>
    public static async Task<int> ReadVersionAsync(NpgsqlConnection connection, int known)
    {
        // Asked of the catalogue's tables: to_regclass may answer from a cache that is older than the advisory lock.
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
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync();
    }
}
