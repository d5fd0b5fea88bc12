using System.Data;
using Coordinator.Client;
using Coordinator.Fences.Npgsql;
using Coordinator.Tests.Postgres;
using Coordinator.Tests.Raft;
using Npgsql;

namespace Coordinator.Tests.Fences;

/// <summary>
/// A base class that gives each test its own database. The database has the fencing function installed and an
/// <c>orders</c> table to write to.
/// </summary>
public abstract class FenceTest(PostgresServer server) : IClassFixture<PostgresServer>, IAsyncLifetime
{
    protected static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(30);

    private string _database = "";

    protected NpgsqlDataSource Source { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        _database = await server.CreateDatabaseAsync();
        Source = NpgsqlDataSource.Create(ConnectionString);
        await Source.InstallFencesAsync();
        await ExecuteAsync("CREATE TABLE orders (id int PRIMARY KEY, state text NOT NULL); INSERT INTO orders VALUES (42, 'new')");
    }

    public async Task DisposeAsync()
    {
        await Source.DisposeAsync();
        await server.DropDatabaseAsync(_database);
    }

    protected string ConnectionString => server.ConnectionString(_database);

    /// <summary>
    /// Checks the fencing token of <paramref name="held"/> and updates the order in the same transaction.
    /// </summary>
    protected async Task ShipAsync(
        HoldingHandle held, string state, IsolationLevel isolation = IsolationLevel.ReadCommitted, bool isAsync = true)
    {
        await using NpgsqlConnection connection = await Source.OpenConnectionAsync();
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync(isolation);
        if (isAsync)
            await connection.AssertFenceAsync(held, transaction);
        else
            connection.AssertFence(held, transaction);
        await WriteAsync(connection, state);
        await transaction.CommitAsync();
    }

    protected static async Task WriteAsync(NpgsqlConnection connection, string state)
    {
        await using NpgsqlCommand command = new("UPDATE orders SET state = $1 WHERE id = 42", connection);
        command.Parameters.AddWithValue(state);
        await command.ExecuteNonQueryAsync();
    }

    protected Task<string> StateAsync() => QueryAsync<string>("SELECT state FROM orders WHERE id = 42");

    protected Task<long> FloorAsync(string resource) => QueryAsync<long>($"SELECT floor FROM coordinator.fence WHERE resource = '{resource}'");

    /// <summary>
    /// Replaces the installed fence table and function with version 1, which earlier Coordinator releases installed.
    /// </summary>
    protected Task InstallVersion1Async() => ExecuteAsync("DROP SCHEMA coordinator CASCADE;\n" + ProjectFile("install-version-1.sql"));

    protected static string ProjectFile(string name) => ProjectFiles.Read($"Coordinator.Tests/Fences/{name}");

    protected async Task ExecuteAsync(string sql)
    {
        await using NpgsqlCommand command = Source.CreateCommand(sql);
        await command.ExecuteNonQueryAsync();
    }

    protected async Task<T> QueryAsync<T>(string sql)
    {
        await using NpgsqlCommand command = Source.CreateCommand(sql);
        return (T)(await command.ExecuteScalarAsync())!;
    }

    /// <summary>Waits until the given number of database sessions are blocked on a lock.</summary>
    protected Task WaitersAsync(int count) =>
        UntilAsync("SELECT count(*) FROM pg_stat_activity WHERE datname = current_database() AND wait_event_type = 'Lock'", count);

    protected Task UntilAsync(string sql, long count) => TestWaits.UntilAsync(async () => await QueryAsync<long>(sql) == count, $"{sql} returns {count}");
}
