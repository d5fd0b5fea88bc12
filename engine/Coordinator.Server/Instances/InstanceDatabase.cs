using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Coordinator.InApplication;
using Coordinator.Peers.Storage;
using Npgsql;

namespace Coordinator.Server.Instances;

/// <summary>The application's database. Every new connection uses the data source's current credentials.</summary>
/// <param name="ConnectionString">
/// The connection string. If the password rotates, the connection string does not include it.
/// </param>
/// <param name="DataSource">
/// The application's data source. If the application supplied only a connection string, Coordinator creates a data
/// source that only provides the credentials.
/// </param>
internal sealed record InstanceDatabase(string ConnectionString, NpgsqlDataSource DataSource)
{
    private static readonly TimeSpan MaxResponse = TimeSpan.FromSeconds(2);

    /// <summary>The instance's single connection to the Orleans tables, or null if no silo is running.</summary>
    public NpgsqlDataSource? Tables { get; set; }

    /// <summary>The connection of the <see cref="MessageTableTransport"/> while it is open, or null.</summary>
    public MessageTableConnection? Messages { get; set; }

    /// <summary>Receives the hints that an invitation from <c>coordctl</c> is waiting.</summary>
    public CoordctlConnectRequestSignal Invitations { get; } = new();

    /// <summary>
    /// Creates an <see cref="InstanceDatabase"/> from the connection string or data source in the options.
    /// </summary>
    /// <exception cref="DatabaseRefusedException">The connection string is invalid.</exception>
    public static InstanceDatabase Of(InstanceOptions options)
    {
        // Normalize the connection string with ConnectionStringReader, which also accepts a postgres:// URL.
        string connectionString = ConnectionStringReader.Read(options.DataSource?.ConnectionString ?? options.ConnectionString).ConnectionString;
        if (string.IsNullOrWhiteSpace(new NpgsqlConnectionStringBuilder(connectionString).Host))
            throw new DatabaseRefusedException("The connection string names no host. Use the format Host=…;Username=…;Password=…;Database=….");
        // This data source only provides credentials and never connects. Until it is disposed, Npgsql's metrics keep it
        // alive, together with the application's configuration.
        using NpgsqlDataSource? credentials = options.DataSource is null ? Source(connectionString, options) : null;
        return new InstanceDatabase(connectionString, options.DataSource ?? credentials!);
    }

    /// <summary>
    /// Returns an exception that explains how to fix a known PostgreSQL error, such as missing privileges or a
    /// setting that a connection pooler rejects. Other exceptions are returned unchanged.
    /// </summary>
    public Exception Explain(Exception fault) => fault switch
    {
        PostgresException { SqlState: PostgresErrorCodes.InsufficientPrivilege } rejected => new DatabaseRefusedException(
            $"{rejected.MessageText}. Coordinator creates two schemas in the application's database at the first start. "
            + $"Ask a database administrator to run: {Schemas()}", fault),
        PostgresException { SqlState: PostgresErrorCodes.ProtocolViolation } rejected
            when rejected.MessageText.Contains("startup parameter", StringComparison.Ordinal) =>
            new DatabaseRefusedException(
                $"The connection pooler rejects a setting in the connection string, such as Options or Search Path. Remove the setting. "
                + $"The pooler reported: {rejected.MessageText}.",
                fault),
        _ => fault,
    };

    /// <summary>Returns whether the exception means that the database does not exist.</summary>
    public static bool IsMissing(Exception fault) =>
        fault is PostgresException { SqlState: PostgresErrorCodes.InvalidCatalogName } || (fault.InnerException is { } inner && IsMissing(inner));

    /// <summary>Runs a short command on a connection that the instance already has, if there is one.</summary>
    public Task<T> UseAsync<T>(Func<NpgsqlConnection, Task<T>> command, CancellationToken cancellationToken) =>
        Messages is { } messages ? messages.UseAsync(command, cancellationToken) : UseTablesAsync(command, cancellationToken);

    /// <summary>Tests the connection.</summary>
    /// <returns>The error message, or null if the database is reachable.</returns>
    public async Task<string?> FindFaultAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(MaxResponse);
        try
        {
            try
            {
                await PingAsync(limit.Token);
            }
            catch (Exception e) when (!limit.IsCancellationRequested && (DatabaseConnectionPool.IsFault(e) || e is InvalidOperationException))
            {
                // Try again, because a connection that broke earlier says nothing about the database now.
                await UseTablesAsync(connection => Task.FromResult(true), limit.Token);
            }
            return null;
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            string reason = limit.IsCancellationRequested ? $"The database did not respond within {MaxResponse.TotalSeconds} s" : e.Message;
            return ConnectionPoolerErrorClassifier.Explain(reason, e, DatabaseOutageTracker.NameOf(ConnectionString));
        }
    }

    /// <summary>
    /// Creates the application's database. In a new development environment, the database might not exist yet. The
    /// application's migration cannot be relied on to create it, because the migration might need a Coordinator lock
    /// first.
    /// </summary>
    /// <exception cref="DatabaseRefusedException">
    /// The database user is not allowed to create the database. The message contains the statement for an administrator
    /// to run.
    /// </exception>
    public async Task CreateAsync(CancellationToken cancellationToken)
    {
        NpgsqlConnectionStringBuilder server = new(ConnectionString) { Pooling = false };
        string name = new NpgsqlCommandBuilder().QuoteIdentifier(server.Database ?? server.Username ?? "");
        server.Database = "postgres";
        await using NpgsqlDataSource source = DataSourceFactory.Source(server.ConnectionString, DataSource);
        try
        {
            await using NpgsqlCommand create = source.CreateCommand($"CREATE DATABASE {name}");
            await create.ExecuteNonQueryAsync(cancellationToken);
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.DuplicateDatabase or PostgresErrorCodes.UniqueViolation)
        {
            // Another application instance created the database first.
        }
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.InsufficientPrivilege or PostgresErrorCodes.InvalidCatalogName)
        {
            throw new DatabaseRefusedException(
                $"The database {name} does not exist, and the application's user is not allowed to create it. "
                + $"Ask a database administrator to run: CREATE DATABASE {name} OWNER {new NpgsqlCommandBuilder().QuoteIdentifier(server.Username ?? "")}", e);
        }
    }

    private async Task<T> UseTablesAsync<T>(Func<NpgsqlConnection, Task<T>> command, CancellationToken cancellationToken)
    {
        NpgsqlDataSource? tables = Tables;
        await using NpgsqlDataSource? temporary = tables is null ? OpenTables() : null;
        await using NpgsqlConnection connection = await (tables ?? temporary!).OpenConnectionAsync(cancellationToken);
        return await command(connection);
    }

    private Task<int> PingAsync(CancellationToken cancellationToken) => UseAsync(
        async connection =>
        {
            // Cancel only the wait, because canceling the command would close a connection that other commands need.
            await using NpgsqlCommand ping = new("SELECT", connection);
            return await ping.ExecuteNonQueryAsync(CancellationToken.None);
        },
        cancellationToken).WaitAsync(cancellationToken);

    private string Schemas()
    {
        string user = new NpgsqlCommandBuilder().QuoteIdentifier(new NpgsqlConnectionStringBuilder(ConnectionString).Username ?? "");
        return $"CREATE SCHEMA coordinator AUTHORIZATION {user}; CREATE SCHEMA coordinator_orleans AUTHORIZATION {user};";
    }

    /// <summary>
    /// Creates a data source that reads the current password from the configuration for each new connection.
    /// </summary>
    private static NpgsqlDataSource Source(string connectionString, InstanceOptions options)
    {
        NpgsqlDataSourceBuilder builder = new(connectionString);
        if (builder.ConnectionStringBuilder.Password is not { Length: > 0 } first || options.ReadAgain is not { } read || read() != options.ConnectionString)
        {
            return DataSourceCredentialRegistry.Register(
                DataSourceFactory.Source(connectionString, application: null), () => builder.ConnectionStringBuilder.Password);
        }
        string Password() => read() is { Length: > 0 } now ? ConnectionStringReader.Read(now).Password ?? first : first;
        builder.ConnectionStringBuilder.Password = null;
        builder.UsePasswordProvider(_ => Password(), (_, _) => ValueTask.FromResult(Password()));
        return DataSourceCredentialRegistry.Register(builder.Build(), Password);
    }

    /// <summary>Opens a data source with a single connection for the Orleans tables.</summary>
    public NpgsqlDataSource OpenTables() => OrleansTables.SingleSource(ConnectionString, DataSource);

    /// <summary>
    /// Opens an unpooled data source for the messages that instances exchange through the database. Commits do not wait
    /// for the disk, because the table is unlogged.
    /// </summary>
    public NpgsqlDataSource OpenMessages()
    {
        PeerDatabaseOptions database = new() { ConnectionString = ConnectionString, DataSource = DataSource };
        NpgsqlConnectionStringBuilder messages = DataSourceFactory.Parse(DataSourceFactory.Build(database));
        messages.Pooling = false;
        return DataSourceFactory.Source(messages.ConnectionString, DataSource, PostgresSessionConfigurator.InitializeAsync);
    }
}
