using Coordinator.Grains.Storage;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// The tables of Orleans' ADO.NET providers, whose packages bring none. The providers read the text of each query from a
/// table, by its key. Tables and queries are this project's own, in a schema of their own. Invariant: two installations at
/// once have the result of one.
/// </summary>
public static partial class OrleansTables
{
    /// <summary>The providers' name for PostgreSQL.</summary>
    public const string Invariant = "Npgsql";

    internal const string Schema = "coordinator_orleans";
    private const string PoolSizeKey = "Maximum Pool Size";
    private const string LifetimeKey = "Connection Lifetime";
    private const int ConnectionsMax = 4;
    private const int LifetimeSeconds = 60;
    private const long AdvisoryLock = 0x436f_6f72_644f_726c;

    private static readonly TimeSpan OpenAgain = TimeSpan.FromSeconds(1);

    /// <summary>The same database, for Orleans' providers.</summary>
    public static string ConnectionString(string connectionString)
    {
        NpgsqlConnectionStringBuilder builder = ConnectionStringReader.Read(connectionString);
        builder.SearchPath = Schema;
        // The providers take a connection for each query: silos that take over many peers would take all of the server's.
        // ContainsKey knows every keyword, set or not.
        if (!builder.ShouldSerialize(PoolSizeKey))
            builder.MaxPoolSize = ConnectionsMax;
        return builder.ConnectionString;
    }

    /// <summary>For whoever disposes of it.</summary>
    /// <param name="application">As whose connections those of the tables log in; null: as the connection string says.</param>
    internal static NpgsqlDataSource Source(string connectionString, NpgsqlDataSource? application)
    {
        NpgsqlConnectionStringBuilder builder = new(ConnectionString(connectionString)) { Multiplexing = false };
        // What it says of their number was meant for the application's.
        if (application is not null)
            (builder.Pooling, builder.MinPoolSize, builder.MaxPoolSize) = (true, 0, ConnectionsMax);
        // Without a limit, a busy connection would stay with a database that was made read-only and replaced.
        if (!builder.ShouldSerialize(LifetimeKey))
            builder.ConnectionLifetime = LifetimeSeconds;
        return ConnectionSettings.Source(builder.ConnectionString, application);
    }

    /// <summary>A data source for occasional queries, which keeps no connection open. The caller disposes it.</summary>
    /// <inheritdoc cref="Source" path="/param"/>
    internal static NpgsqlDataSource UnpooledSource(string connectionString, NpgsqlDataSource? application)
    {
        NpgsqlConnectionStringBuilder builder = new(ConnectionString(connectionString)) { Pooling = false, Multiplexing = false };
        return ConnectionSettings.Source(builder.ConnectionString, application);
    }

    /// <summary>The silo's, for all of Orleans' providers.</summary>
    internal static NpgsqlDataSource SourceOf(IServiceProvider services) =>
        services.GetRequiredKeyedService<NpgsqlDataSource>(OrleansGroups.ProviderName);

    /// <summary>Idempotent. A server that is starting, or not there yet, is waited for, for 30 s.</summary>
    /// <exception cref="NpgsqlException">The database cannot be used.</exception>
    /// <exception cref="DatabaseRefusedException">Something in between drops the settings of its sessions.</exception>
    public static async Task InstallAsync(string connectionString, CancellationToken cancellationToken)
    {
        await using NpgsqlDataSource source = Source(connectionString, application: null);
        await InstallAsync(source, cancellationToken);
    }

    /// <inheritdoc cref="InstallAsync(string, CancellationToken)"/>
    internal static Task InstallAsync(NpgsqlDataSource source, CancellationToken cancellationToken, ILogger? log = null) => DatabaseOpener.WaitAsync(
        () => InstallNowAsync(source, cancellationToken), PeerDatabaseOptions.DefaultOpenTimeout, OpenAgain, TimeProvider.System,
        log ?? NullLogger.Instance, cancellationToken);

    private static async Task InstallNowAsync(NpgsqlDataSource source, CancellationToken cancellationToken)
    {
        await using NpgsqlConnection connection = await source.OpenConnectionAsync(cancellationToken);
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync(cancellationToken);
        // The server keeps the lock of a machine that is gone until it notices that.
        await ExecuteAsync(connection, "SET LOCAL idle_in_transaction_session_timeout = '5s'", cancellationToken);
        await ExecuteAsync(connection, $"SELECT pg_advisory_xact_lock({AdvisoryLock})", cancellationToken);
        // Whoever may not make schemas is refused even if it is there.
        await ExecuteAsync(
            connection, $"DO $$ BEGIN IF to_regnamespace('{Schema}') IS NULL THEN CREATE SCHEMA {Schema}; END IF; END $$", cancellationToken);
        // A pooler may have dropped the search path: the tables would be made among the application's own.
        await using (var where = new NpgsqlCommand("SELECT current_schema()", connection))
        {
            if (await where.ExecuteScalarAsync(cancellationToken) is not Schema)
            {
                throw new DatabaseRefusedException(
                    "The session doesn't have the search path that it asked for: a pooler in between is not supported, connect to the server directly.");
            }
        }
        await ExecuteAsync(connection, Tables, cancellationToken);
        foreach ((string key, string text) in Queries)
        {
            await using var command = new NpgsqlCommand(
                """
                INSERT INTO OrleansQuery (QueryKey, QueryText) VALUES ($1, $2)
                ON CONFLICT (QueryKey) DO UPDATE SET QueryText = excluded.QueryText
                """,
                connection);
            command.Parameters.Add(new NpgsqlParameter { Value = key });
            command.Parameters.Add(new NpgsqlParameter { Value = text });
            await command.ExecuteNonQueryAsync(cancellationToken);
        }
        await transaction.CommitAsync(cancellationToken);
    }

    private static async Task ExecuteAsync(NpgsqlConnection connection, string sql, CancellationToken cancellationToken)
    {
        await using var command = new NpgsqlCommand(sql, connection);
        await command.ExecuteNonQueryAsync(cancellationToken);
    }
}
