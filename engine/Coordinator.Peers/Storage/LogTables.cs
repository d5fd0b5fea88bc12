using Npgsql;

namespace Coordinator.Peers.Storage;

/// <summary>
/// Determines which tables store log entries, which are <c>log</c> and, from schema version 7, <c>log_batch</c>.
/// Another silo can add that table at any time. Code that needs all entries of a peer must therefore check after
/// activating or locking the peer's row, when all earlier writers have finished.
/// </summary>
internal static class LogTables
{
    /// <summary>
    /// An upper bound on the size of one peer's log. It exceeds what a leader retains for a follower that is catching
    /// up, including page overhead.
    /// </summary>
    private const long BytesOfOnePeerMax = 4L << 30;

    public static async Task<bool> HasBatchesAsync(NpgsqlConnection connection)
    {
        // Query the catalog table, because to_regclass can use a cache from before the lock was acquired.
        await using var command = new NpgsqlCommand(
            "SELECT EXISTS (SELECT FROM pg_class WHERE relname = 'log_batch' AND relnamespace = to_regnamespace('coordinator'))", connection);
        return await command.ExecuteScalarAsync() is true;
    }

    public static async Task<string[]> ReadNamesAsync(NpgsqlConnection connection) => await HasBatchesAsync(connection) ? ["log", "log_batch"] : ["log"];

    /// <summary>
    /// Returns an upper bound on the size of a peer's entries, based on the table sizes. Measuring the entries exactly
    /// would take as long as reading them.
    /// </summary>
    public static async Task<long> ReadBytesMaxAsync(NpgsqlConnection connection)
    {
        await using var command = new NpgsqlCommand(
            """
            SELECT coalesce(sum(pg_table_size(oid)), 0)::bigint FROM pg_class
            WHERE relname IN ('log', 'log_batch') AND relnamespace = to_regnamespace('coordinator')
            """,
            connection);
        return Math.Min((long)(await command.ExecuteScalarAsync())!, BytesOfOnePeerMax);
    }
}
