using Npgsql;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// Restores the stored rows of Raft peers to an earlier state. This simulates a database rollback that the peers are
/// unaware of.
/// </summary>
internal static class PeerRowRollback
{
    private static readonly string[] Tables = ["cluster", "silo", "peer", "log", "log_batch", "snapshot_chunk"];

    /// <summary>Saves a consistent copy of all stored rows.</summary>
    public static Task KeepAsync(NpgsqlConnection connection, string name) => ExecuteAsync(
        connection,
        $"BEGIN ISOLATION LEVEL REPEATABLE READ; DROP SCHEMA IF EXISTS {name} CASCADE; CREATE SCHEMA {name};"
        + string.Concat(Tables.Select(table => $"CREATE TABLE {name}.{table} AS TABLE coordinator.{table};")) + "COMMIT");

    public static Task PutBackAsync(NpgsqlConnection connection, string name) => ExecuteAsync(
        connection,
        "BEGIN;" + string.Concat(Tables.Select(table =>
            $"TRUNCATE coordinator.{table}; INSERT INTO coordinator.{table} SELECT * FROM {name}.{table};")) + "COMMIT");

    /// <summary>Restores the rows of a single peer.</summary>
    public static Task PutBackAsync(NpgsqlConnection connection, string name, long peer) => ExecuteAsync(
        connection,
        "BEGIN;" + string.Concat(Tables.Where(table => table is not ("cluster" or "silo")).Select(table =>
            $"DELETE FROM coordinator.{table} WHERE peer_id = {peer};"
            + $"INSERT INTO coordinator.{table} SELECT * FROM {name}.{table} WHERE peer_id = {peer};")) + "COMMIT");

    private static async Task ExecuteAsync(NpgsqlConnection connection, string sql)
    {
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync();
    }
}
