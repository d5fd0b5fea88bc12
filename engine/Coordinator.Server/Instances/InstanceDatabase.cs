using System.Net.Sockets;
using Coordinator.Grains.Storage;
using Coordinator.InApplication;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Health;
using Coordinator.Server.Instances.ThroughDatabase;
using Coordinator.Server.Instances.Tools;
using Microsoft.Extensions.Logging.Abstractions;
using Npgsql;

namespace Coordinator.Server.Instances;

/// <summary>The application's database. Every new connection uses the current credentials.</summary>
internal sealed record InstanceDatabase(string ConnectionString, DatabaseLogin Login)
{
    private static readonly TimeSpan MaxResponse = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan MaxBorrowWait = TimeSpan.FromSeconds(1);

    /// <summary>
    /// The profile of a blocking caller, which must not wait long for a database server that is gone.
    /// </summary>
    private static readonly ConnectionProfile TemporaryProfile = ConnectionProfile.Heartbeats with { ConnectSeconds = 3 };

    /// <summary>The instance's single connection to the Orleans tables, or null if no silo is running.</summary>
    public ConnectionSource? Tables { get; set; }

    /// <summary>The connection of the <see cref="MessageTableTransport"/> while it is open, or null.</summary>
    public MessageTableConnection? Messages { get; set; }

    /// <summary>Receives the hints that an invitation from <c>coordctl</c> is waiting.</summary>
    public CoordctlConnectRequestSignal Invitations { get; } = new();

    public DatabaseRoute Route => DatabaseRoute.Of(DataSourceFactory.Parse(ConnectionString));

    /// <summary>
    /// Creates an <see cref="InstanceDatabase"/> from the connection string or data source in the options.
    /// </summary>
    /// <exception cref="DatabaseRefusedException">The connection string is invalid.</exception>
    public static InstanceDatabase Of(InstanceOptions options, ILogger? log = null)
    {
        // Normalize the connection string with ConnectionStringReader, which also accepts a postgres:// URL.
        string connectionString = ConnectionStringReader.Read(options.DataSource?.ConnectionString ?? options.ConnectionString).ConnectionString;
        if (string.IsNullOrWhiteSpace(new NpgsqlConnectionStringBuilder(connectionString).Host))
            throw new DatabaseRefusedException("The connection string names no host. Use the format Host=…;Username=…;Password=…;Database=….");
        if (options.DataSource is { } application)
            return new InstanceDatabase(connectionString, new DataSourceLogin(application));
        // The configuration does not apply if the application's code has replaced the connection string.
        Func<string?> read = options.ReadAgain is { } again && options.ConfiguredConnectionString == options.ConnectionString ? again : () => null;
        return new InstanceDatabase(connectionString, options.Login ?? new ConfiguredLogin(options.ConnectionString, read, log ?? NullLogger.Instance));
    }

    /// <summary>Like <see cref="Of(InstanceOptions, ILogger)"/>, for the database of a running application.</summary>
    /// <param name="isResettable">Whether the application runs in a development or test environment.</param>
    public static InstanceDatabase Of(InstanceOptions options, bool isResettable, ILogger? log = null)
    {
        InstanceDatabase database = Of(options, log);
        DatabaseRoute.SetResettable(database.ConnectionString, isResettable);
        return database;
    }

    /// <summary>Returns why the connection string is unusable, or null if it is usable or not needed.</summary>
    public static string? FindConnectionStringProblem(InstanceOptions options)
    {
        if (options.DataSource is not null)
            return null;

        try
        {
            _ = Of(options);
            return null;
        }
        catch (DatabaseRefusedException e)
        {
            return e.Message;
        }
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

    /// <summary>Like <see cref="UseAsync"/>, but blocks the calling thread instead of using the thread pool.</summary>
    /// <param name="timeout">The timeout of the command. <see cref="Messages"/> has its own timeout instead.</param>
    public T Use<T>(Func<NpgsqlConnection, T> command, TimeSpan timeout)
    {
        if (Messages is { } messages)
            return messages.UseAsync(connection => Task.FromResult(command(connection)), CancellationToken.None).GetAwaiter().GetResult();
        return UseTables(command, timeout);
    }

    /// <summary>Like <see cref="Use"/>, but never uses <see cref="Messages"/>.</summary>
    public T UseTables<T>(Func<NpgsqlConnection, T> command, TimeSpan timeout)
    {
        // A second connection is the last resort, because it could take the slot that the next primary needs.
        NpgsqlConnection? shared = TryBorrowTables();
        using ConnectionSource? temporary = shared is null ? new(ConnectionString, Login, TemporaryProfile) : null;
        NpgsqlConnection connection = shared ?? temporary!.OpenConnection();
        try
        {
            NpgsqlBlockingIoExtensions.Begin(connection);
            return CommandTimeoutWatchdog.Run(connection, () => command(connection), timeout, TimeProvider.System);
        }
        finally
        {
            NpgsqlBlockingIoExtensions.Close(connection);
        }
    }

    /// <summary>Tests the connection.</summary>
    /// <returns>The error message, or null if the database is reachable and can commit.</returns>
    public async Task<string?> FindFaultAsync(CancellationToken cancellationToken)
    {
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        limit.CancelAfter(MaxResponse);
        try
        {
            try
            {
                return await UseAsync(ReadBlockerAsync, limit.Token).WaitAsync(limit.Token);
            }
            catch (Exception e) when (!limit.IsCancellationRequested && (DatabaseConnectionPool.IsFault(e) || e is InvalidOperationException))
            {
                // Try again, because a connection that broke earlier says nothing about the database now.
                return await UseTablesAsync(ReadBlockerAsync, limit.Token).WaitAsync(limit.Token);
            }
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            // A heartbeat whose commit is blocked occupies the connection.
            if (limit.IsCancellationRequested && Route.WriteBlocker is { } blocker)
                return blocker;
            string reason = limit.IsCancellationRequested ? $"The database did not respond within {MaxResponse.TotalSeconds} s"
                : e.InnerException is SocketException ? $"The database is unreachable: {e.Message}"
                : e.Message;
            return ConnectionPoolerErrorClassifier.Explain(reason, e, DatabaseOutageTracker.NameOf(ConnectionString));
        }
    }

    /// <summary>
    /// Creates the application's missing database in a development or test environment. The application's migration
    /// cannot be relied on to create it, because the migration might need a Coordinator lock first.
    /// </summary>
    /// <exception cref="InstanceRejectedException">
    /// The environment is another one. A mistyped name would create a second cluster, which grants the same locks.
    /// </exception>
    /// <exception cref="DatabaseRefusedException">The database user is not allowed to create the database.</exception>
    public async Task CreateAsync(bool isDevelopmentOrTest, CancellationToken cancellationToken)
    {
        NpgsqlConnectionStringBuilder server = new(ConnectionString);
        string name = new NpgsqlCommandBuilder().QuoteIdentifier(server.Database ?? server.Username ?? "");
        string statement = $"CREATE DATABASE {name}"
            + (server.Username is { Length: > 0 } user ? $" OWNER {new NpgsqlCommandBuilder().QuoteIdentifier(user)}" : "");
        if (!isDevelopmentOrTest)
        {
            throw new InstanceRejectedException(
                $"The database {name} does not exist on {server.Host}, and only development and test environments create one. Check the connection "
                + $"string. On a developer's machine, set DOTNET_ENVIRONMENT to Development. For a first deployment, run: {statement}");
        }

        server.Database = "postgres";
        await using ConnectionSource source = new(server.ConnectionString, Login, ConnectionProfile.SingleUse);
        try
        {
            await using PooledCommand create = source.CreateCommand($"CREATE DATABASE {name}");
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
                + $"Ask a database administrator to run: {statement}", e);
        }
    }

    /// <summary>
    /// Returns the connection of <see cref="Tables"/>, or null if it stays in use. A command that waits for a starved
    /// thread pool keeps that connection.
    /// </summary>
    private NpgsqlConnection? TryBorrowTables()
    {
        using CancellationTokenSource abandoned = new();
        if (Tables?.OpenConnectionAsync(abandoned.Token) is not { } opening)
            return null;
        if (Task.WaitAny([opening], MaxBorrowWait) == 0)
            return opening.GetAwaiter().GetResult();
        abandoned.Cancel();
        // The connection can still arrive. A failure needs no handling, because the caller opens another connection.
        _ = opening.ContinueWith(
            late => (late.Exception is null && !late.IsCanceled ? late.Result : null)?.Dispose(),
            CancellationToken.None, TaskContinuationOptions.ExecuteSynchronously, TaskScheduler.Default);
        return null;
    }

    private async Task<T> UseTablesAsync<T>(Func<NpgsqlConnection, Task<T>> command, CancellationToken cancellationToken)
    {
        ConnectionSource? tables = Tables;
        await using ConnectionSource? temporary = tables is null ? OpenTables() : null;
        await using NpgsqlConnection connection = await (tables ?? temporary!).OpenConnectionAsync(cancellationToken);
        return await (tables ?? temporary!).ObserveAsync(command(connection));
    }

    // The command cannot be canceled, because that would close a connection that other commands need.
    private async Task<string?> ReadBlockerAsync(NpgsqlConnection connection)
    {
        PostgresServerState server = await PostgresServerState.ReadAsync(connection);
        if (server.IsReadOnly)
            Tables?.Reconnect();
        return Route.WriteBlocker = server.WriteBlocker;
    }

    private string Schemas()
    {
        string user = new NpgsqlCommandBuilder().QuoteIdentifier(new NpgsqlConnectionStringBuilder(ConnectionString).Username ?? "");
        return $"CREATE SCHEMA coordinator AUTHORIZATION {user}; CREATE SCHEMA coordinator_orleans AUTHORIZATION {user};";
    }

    /// <summary>Creates the source of the single connection for the Orleans tables.</summary>
    public ConnectionSource OpenTables() => new(ConnectionString, Login, ConnectionProfile.Heartbeats);

    /// <summary>Creates the source for the messages that instances exchange through an unlogged table.</summary>
    public ConnectionSource OpenMessages() => new(ConnectionString, Login, ConnectionProfile.Messages);
}
