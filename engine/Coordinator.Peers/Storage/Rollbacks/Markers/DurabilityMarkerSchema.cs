using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Schema;
using Npgsql;

namespace Coordinator.Peers.Storage.Rollbacks.Markers;

/// <summary>Creates the table of durability markers, in the schema that it shares with the Orleans tables.</summary>
internal static class DurabilityMarkerSchema
{
    public const string Schema = "coordinator_orleans";

    public const string MarkerTable =
        """
        CREATE TABLE IF NOT EXISTS peer_witness (
            group_id          integer NOT NULL,
            peer_id           bigint NOT NULL,
            storage_id        uuid NOT NULL,
            epoch             bigint NOT NULL,
            write_seq         bigint NOT NULL,
            system_id         bigint NOT NULL,
            timeline          bigint NOT NULL,
            lsn               bigint NOT NULL,
            checksum          integer NOT NULL,
            verdict           text NOT NULL DEFAULT '',
            verdict_checksum  integer NOT NULL,
            PRIMARY KEY (group_id, peer_id, storage_id)
        );
        """;

    private const long AdvisoryLock = 0x436f_6f72_644f_726c;

    /// <summary>
    /// Installs only the table of durability markers. The Orleans tables would make <c>coordctl</c> treat the database
    /// of a host without Orleans as that of an application, and take over its peer.
    /// </summary>
    public static async Task<bool> InstallAsync(NpgsqlConnection connection)
    {
        await using NpgsqlTransaction transaction = await connection.BeginAsync();
        await EnterSchemaAsync(connection, CancellationToken.None);
        await ExecuteAsync(connection, MarkerTable, CancellationToken.None);
        await ExecuteAsync(connection, PeriodicRowStorageOptions.ApplySql, CancellationToken.None);
        await transaction.CommitAsync();
        return true;
    }

    /// <summary>Excludes other installations, and creates and selects the schema for the current transaction.</summary>
    public static async Task EnterSchemaAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        // If this machine fails during the installation, the timeout releases the advisory lock. Otherwise, PostgreSQL
        // would keep the lock until it detected the broken connection.
        await ExecuteAsync(connection, "SET LOCAL idle_in_transaction_session_timeout = '5s'", cancellationToken);
        await ExecuteAsync(connection, TableLockDeadlockGuard.WaitForAdvisoryLockSql(AdvisoryLock), cancellationToken);
        // Check first, because CREATE SCHEMA IF NOT EXISTS fails for a role without the CREATE privilege even if the
        // schema exists.
        await ExecuteAsync(
            connection, $"DO $$ BEGIN IF to_regnamespace('{Schema}') IS NULL THEN CREATE SCHEMA {Schema}; END IF; END $$", cancellationToken);
        await ExecuteAsync(connection, $"SET LOCAL search_path = {Schema}", cancellationToken);
    }

    private static async Task ExecuteAsync(NpgsqlConnection connection, string sql, CancellationToken cancellationToken)
    {
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync(cancellationToken);
    }
}
