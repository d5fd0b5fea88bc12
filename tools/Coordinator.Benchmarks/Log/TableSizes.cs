using Npgsql;

namespace Coordinator.Benchmarks.Log;

/// <summary>
/// The total disk usage of a database with one peer, and the number of bytes that the peer needs for a restart.
/// </summary>
/// <param name="KeptBytes">The size of the current snapshot and the log entries that follow it.</param>
internal sealed record TableSizes(long Bytes, long KeptBytes)
{
    private const string Sql =
        """
        SELECT
            (SELECT sum(pg_total_relation_size(c.oid)) FROM pg_class c
             WHERE c.relnamespace = 'coordinator'::regnamespace AND c.relkind = 'r')::bigint,
            p.snapshot_bytes + (
                SELECT coalesce(sum(pg_column_size(l)), 0) FROM coordinator.log l
                WHERE l.group_id = p.group_id AND l.peer_id = p.peer_id AND l.index > p.snapshot_index)::bigint + (
                SELECT coalesce(sum(pg_column_size(b)), 0) FROM coordinator.log_batch b
                WHERE b.group_id = p.group_id AND b.peer_id = p.peer_id AND b.last_index > p.snapshot_index)::bigint
        FROM coordinator.peer p
        """;

    public static async Task<TableSizes> ReadAsync(string connectionString, CancellationToken cancellationToken)
    {
        await using NpgsqlConnection connection = new(connectionString + ";Pooling=false");
        await connection.OpenAsync(cancellationToken);
        await using NpgsqlCommand command = new(Sql, connection);
        await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellationToken);
        await reader.ReadAsync(cancellationToken);
        return new TableSizes(reader.GetInt64(0), reader.GetInt64(1));
    }
}
