using Coordinator.Installation.Postgres;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;

namespace Coordinator.Benchmarks.Log;

/// <summary>
/// Private PostgreSQL servers with the settings that silos use, but without any silo. Disposing them deletes their
/// data.
/// </summary>
internal sealed class BenchmarkPostgresServers : IAsyncDisposable
{
    private static readonly TimeSpan MaxStartTime = TimeSpan.FromSeconds(60);

    private readonly List<(PrivatePostgres Server, string Folder)> _servers = [];
    private string[] _connectionStrings = [];

    public PostgresServer[] Servers => [.. _servers.SelectMany(one => PostgresServer.FindAll(one.Folder))];

    public static async Task<BenchmarkPostgresServers> StartAsync(int count, CancellationToken cancellationToken)
    {
        BenchmarkPostgresServers started = new();
        try
        {
            for (int i = 0; i < count; i++)
            {
                string folder = SiloUnderTest.CreateFolder();
                PostgresOptions options = new(BinFolder: null, RunAs: "postgres", MaxStartTime);
                started._servers.Add((new PrivatePostgres(folder, options, NullLogger.Instance, TimeProvider.System), folder));
            }
            started._connectionStrings = await Task.WhenAll(started._servers.Select(one => one.Server.StartAsync(cancellationToken)));
            return started;
        }
        catch
        {
            await started.DisposeAsync();
            throw;
        }
    }

    /// <summary>Creates an empty database on each server.</summary>
    /// <returns>The connection strings of the databases.</returns>
    public async Task<string[]> CreateDatabasesAsync(string name, CancellationToken cancellationToken)
    {
        await ExecuteAsync($"CREATE DATABASE {name}", cancellationToken);
        return [.. _connectionStrings.Select(one => new NpgsqlConnectionStringBuilder(one) { Database = name }.ConnectionString)];
    }

    /// <summary>
    /// Drops the databases and runs a checkpoint, so that no leftover work affects the next measurement.
    /// </summary>
    public async Task DropDatabasesAsync(string name, CancellationToken cancellationToken)
    {
        await ExecuteAsync($"DROP DATABASE {name} WITH (FORCE)", cancellationToken);
        await ExecuteAsync("CHECKPOINT", cancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(_servers.Select(one => one.Server.StopAsync()));
        foreach ((PrivatePostgres server, string folder) in _servers)
        {
            server.Dispose();
            Directory.Delete(folder, recursive: true);
        }
    }

    private Task ExecuteAsync(string sql, CancellationToken cancellationToken) =>
        Task.WhenAll(_connectionStrings.Select(async one =>
        {
            await using NpgsqlConnection connection = new(one + ";Pooling=false");
            await connection.OpenAsync(cancellationToken);
            await using NpgsqlCommand command = new(sql, connection);
            await command.ExecuteNonQueryAsync(cancellationToken);
        }));
}
