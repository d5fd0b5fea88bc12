using Coordinator.Grains.Groups;
using Coordinator.Grains.Tables;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Rollbacks.Markers;
using Coordinator.Peers.Storage.Schema;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// Installs the tables for the Orleans ADO.NET providers, because the provider packages include no table definitions.
/// The providers read each query text from a table by key. Coordinator defines its own tables and queries in a separate
/// schema.
/// </summary>
/// <remarks>Concurrent installations have the same result as a single installation.</remarks>
public static partial class OrleansTables
{
    /// <summary>The ADO.NET invariant name that the providers use for PostgreSQL.</summary>
    public const string Invariant = "Npgsql";

    internal const string Schema = DurabilityMarkerSchema.Schema;
    private const string PoolSizeKey = "Maximum Pool Size";

    private static readonly TimeSpan OpenRetryDelay = TimeSpan.FromSeconds(1);

    /// <summary>Returns a connection string for the Orleans providers that uses the same database.</summary>
    /// <remarks>The connection string sets a search path, which requires a connection without a pooler.</remarks>
    public static string ConnectionString(string connectionString)
    {
        NpgsqlConnectionStringBuilder builder = ConnectionStringReader.Read(connectionString);
        (builder.MaxAutoPrepare, builder.NoResetOnClose) = (0, true);
        if (!builder.ShouldSerialize(PoolSizeKey))
            builder.MaxPoolSize = ConnectionProfile.Tables.PoolSize;
        builder.SearchPath = Schema;
        // With Npgsql's legacy timestamp behavior, the providers send UTC times without a time zone.
        builder.Timezone = "UTC";
        return builder.ConnectionString;
    }

    /// <summary>Returns the silo's data source in the form that the Orleans ADO.NET providers need.</summary>
    internal static OrleansProviderDataSource ProviderSourceOf(IServiceProvider services) => new(SourceOf(services));

    /// <summary>Returns the silo's data source, which all Orleans providers share.</summary>
    internal static ConnectionSource SourceOf(IServiceProvider services) =>
        services.GetRequiredKeyedService<ConnectionSource>(OrleansGroups.ProviderName);

    /// <summary>
    /// Installs the tables and queries. This method is idempotent, and waits up to 30 seconds for a server that is
    /// starting or unreachable.
    /// </summary>
    /// <exception cref="NpgsqlException">The database is unavailable.</exception>
    public static async Task InstallAsync(string connectionString, CancellationToken cancellationToken)
    {
        await using ConnectionSource source = new(connectionString, login: null, ConnectionProfile.Tables);
        await InstallAsync(source, cancellationToken);
    }

    /// <inheritdoc cref="InstallAsync(string, CancellationToken)"/>
    internal static Task InstallAsync(ConnectionSource source, CancellationToken cancellationToken, ILogger? log = null) => DatabaseOpener.WaitAsync(
        () => InstallNowAsync(source, cancellationToken), PeerDatabaseOptions.DefaultOpenTimeout, OpenRetryDelay, TimeProvider.System,
        log ?? NullLogger.Instance, cancellationToken);

    internal static async Task InstallNowAsync(ConnectionSource source, CancellationToken cancellationToken)
    {
        await using NpgsqlConnection connection = await source.OpenConnectionAsync(cancellationToken);
        await using NpgsqlTransaction transaction = await connection.BeginTransactionAsync(cancellationToken);
        await ConnectionSource.LimitLockWaitsAsync(connection, cancellationToken);
        await DurabilityMarkerSchema.EnterSchemaAsync(connection, cancellationToken);
        // Run no needless DDL, because a blue/green deployment treats any DDL as a break in its logical replication.
        await using (var count = new NpgsqlCommand($"SELECT count(*) FROM pg_tables WHERE schemaname = '{Schema}'", connection))
        {
            if ((long)(await count.ExecuteScalarAsync(cancellationToken))! != Tables.AsSpan().Count(" TABLE IF NOT EXISTS "))
                await ExecuteAsync(connection, Tables, cancellationToken);
        }
        await ExecuteAsync(connection, PeriodicRowStorageOptions.ApplySql, cancellationToken);
        // An array parameter would make Npgsql compile all of its array mappings before an instance's first lock.
        const string Separator = "\u001f";
        await using NpgsqlCommand store = new(
            """
            INSERT INTO OrleansQuery (QueryKey, QueryText) SELECT * FROM unnest(string_to_array($1, $3), string_to_array($2, $3))
            ON CONFLICT (QueryKey) DO UPDATE SET QueryText = excluded.QueryText
            """,
            connection);
        await store.Add(string.Join(Separator, Queries.Select(query => query.Key))).Add(string.Join(Separator, Queries.Select(query => query.Text)))
            .Add(Separator).ExecuteNonQueryAsync(cancellationToken);
        await transaction.CommitAsync(cancellationToken);
    }

    private static async Task ExecuteAsync(NpgsqlConnection connection, string sql, CancellationToken cancellationToken)
    {
        await using NpgsqlBatch command = connection.CreateScript(sql);
        await command.ExecuteNonQueryAsync(cancellationToken);
    }
}
