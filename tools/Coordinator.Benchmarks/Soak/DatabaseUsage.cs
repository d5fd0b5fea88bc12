using System.Diagnostics;
using Npgsql;

namespace Coordinator.Benchmarks.Soak;

/// <summary>The size of Coordinator's tables and the cumulative writes, averaged over the databases.</summary>
internal sealed record DatabaseUsage(long Timestamp, double TableBytes, double IndexBytes, double WalBytes, double WriteTransactions)
{
    private const string Sql =
        """
        SELECT sum(pg_table_size(oid))::float8, sum(pg_indexes_size(oid))::float8,
            (pg_current_wal_insert_lsn() - '0/0')::float8, pg_snapshot_xmax(pg_current_snapshot())::text::float8
        FROM pg_class WHERE relkind = 'r' AND relnamespace::regnamespace::text LIKE 'coordinator%'
        """;

    public static async Task<DatabaseUsage> ReadAsync(string[] connectionStrings, CancellationToken cancellationToken)
    {
        double[][] rows = await Task.WhenAll(connectionStrings.Select(async connectionString =>
        {
            await using NpgsqlDataSource source = NpgsqlDataSource.Create(connectionString);
            await using NpgsqlCommand command = source.CreateCommand(Sql);
            await using NpgsqlDataReader reader = await command.ExecuteReaderAsync(cancellationToken);
            await reader.ReadAsync(cancellationToken);
            return Enumerable.Range(0, reader.FieldCount).Select(reader.GetDouble).ToArray();
        }));
        double Average(int column) => rows.Average(row => row[column]);
        return new DatabaseUsage(Stopwatch.GetTimestamp(), Average(0), Average(1), Average(2), Average(3));
    }

    public double SecondsSince(DatabaseUsage earlier) => Stopwatch.GetElapsedTime(earlier.Timestamp, Timestamp).TotalSeconds;
}
