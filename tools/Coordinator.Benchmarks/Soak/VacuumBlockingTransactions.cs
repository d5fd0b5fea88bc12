using Npgsql;

namespace Coordinator.Benchmarks.Soak;

/// <summary>Holds a snapshot in each database until disposal, which prevents the removal of old row versions.</summary>
internal sealed class VacuumBlockingTransactions : IAsyncDisposable
{
    private readonly List<NpgsqlConnection> _connections = [];

    public static async Task<VacuumBlockingTransactions> BeginAsync(string[] connectionStrings, CancellationToken cancellationToken)
    {
        VacuumBlockingTransactions transactions = new();
        foreach (string connectionString in connectionStrings)
        {
            NpgsqlConnection connection = new(connectionString + ";Pooling=false");
            transactions._connections.Add(connection);
            await connection.OpenAsync(cancellationToken);
            await using NpgsqlCommand begin = new("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1", connection);
            await begin.ExecuteNonQueryAsync(cancellationToken);
        }
        return transactions;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (NpgsqlConnection connection in _connections)
            await connection.DisposeAsync();
    }
}
