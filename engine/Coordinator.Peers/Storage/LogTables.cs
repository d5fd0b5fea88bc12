using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// Where a database keeps entries: in <c>log</c>, and from schema 7 on in <c>log_batch</c> too. Another silo may add that table at any time,
/// so whoever needs all of a peer's entries asks after he has taken or locked its row: by then all who have written them are done.
/// </summary>
internal static class LogTables
{
    /// <summary>More than a leader keeps for a follower that catches up, with the pages around it.</summary>
    private const long BytesOfOnePeerMax = 4L << 30;

    public static async Task<bool> HasBatchesAsync(NpgsqlConnection connection)
    {
        // Asked of the catalogue's table: to_regclass may answer from a cache that is older than a lock which was waited for.
        await using var command = new NpgsqlCommand(
            "SELECT EXISTS (SELECT FROM pg_class WHERE relname = 'log_batch' AND relnamespace = to_regnamespace('coordinator'))", connection);
        return await command.ExecuteScalarAsync() is true;
    }

    public static async Task<string[]> ReadNamesAsync(NpgsqlConnection connection) => await HasBatchesAsync(connection) ? ["log", "log_batch"] : ["log"];

    /// <summary>How long a peer's entries may be, by the size of the tables. To count them would take as long as to read them.</summary>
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
