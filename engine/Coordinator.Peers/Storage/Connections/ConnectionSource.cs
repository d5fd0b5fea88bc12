using System.Data;
using System.Diagnostics.CodeAnalysis;
using System.Net.Sockets;
using System.Runtime.CompilerServices;
using System.Security.Authentication;
using Coordinator.Peers.Storage.Health;
using Npgsql;

namespace Coordinator.Peers.Storage.Connections;

/// <summary>
/// Opens all of Coordinator's PostgreSQL connections. It combines the host of a <see cref="DatabaseRoute"/>, the
/// credentials of a <see cref="DatabaseLogin"/> and a <see cref="ConnectionProfile"/>. This type is thread-safe.
/// </summary>
/// <remarks>
/// Invariants: no connection is handed out whose server is known to have been replaced. A working connection is
/// never closed for its age, and never waits for a search for another host.
/// </remarks>
[SuppressMessage("ApiDesign", "RS0030", Justification = "This is the only place that opens connections.")]
internal sealed class ConnectionSource : IAsyncDisposable, IDisposable
{
    // The socket identifies a physical connection, which outlives the NpgsqlConnection objects that borrow it.
    private static readonly ConditionalWeakTable<Socket, Origin> Origins = [];
    private static readonly TimeSpan HostCheckInterval = TimeSpan.FromMilliseconds(250);

    private readonly Lock _gate = new();
    private readonly string _connectionString;
    private readonly DatabaseLogin? _login;
    private readonly ConnectionProfile _profile;
    private readonly Func<NpgsqlConnection, Task>? _verify;
    private volatile Pool? _pool;

    // The pool of the previous user, which stays open until the new user has logged in.
    private volatile Pool? _former;
    private volatile bool _isConnected;
    private volatile bool _needsCancelRequests;
    private bool _isDisposed;

    /// <param name="login">The application's credentials, or null to use those in the connection string.</param>
    /// <param name="verify">Checks each new connection of a durable profile, and throws to reject it.</param>
    public ConnectionSource(string connectionString, DatabaseLogin? login, ConnectionProfile profile, Func<NpgsqlConnection, Task>? verify = null)
    {
        NpgsqlConnectionStringBuilder settings = ConnectionStringReader.Read(connectionString);
        (_connectionString, _login, _profile, _verify) = (settings.ConnectionString, login, profile, verify);
        Route = DatabaseRoute.Of(settings);
        settings.Password = null;
        DisplayConnectionString = settings.ConnectionString;
    }

    public DatabaseRoute Route { get; }

    /// <summary>The connection string without its password.</summary>
    public string DisplayConnectionString { get; }

    private bool SelectsHost => Route.HasSeveralHosts && !_profile.AcceptsAnyHost;

    /// <summary>Returns whether a running server has rejected a new connection. Open ones can still work.</summary>
    public static bool IsLoginRejected(Exception failure) => failure is PostgresException
    {
        SqlState: PostgresErrorCodes.TooManyConnections or PostgresErrorCodes.InvalidPassword or PostgresErrorCodes.InvalidAuthorizationSpecification,
    };

    /// <summary>Creates a batch with READ COMMITTED and the planner settings, also behind a pooler.</summary>
    public static NpgsqlBatch CreateBatch(NpgsqlConnection connection, params ReadOnlySpan<NpgsqlBatchCommand> commands)
    {
        NpgsqlBatch batch = new(connection);
        if (OriginOf(connection) is { IsReadCommitted: false })
            batch.BatchCommands.Add(new NpgsqlBatchCommand(PostgresSessionConfigurator.ReadCommitted));
        if (OriginOf(connection) is { UsesPlannerSettings: true, IsDirect: false })
            batch.BatchCommands.Add(new NpgsqlBatchCommand(PostgresSessionConfigurator.LocalPlannerSetup));
        if (OriginOf(connection) is { IsResettable: true, IsDirect: false })
            batch.BatchCommands.Add(new NpgsqlBatchCommand(PostgresSessionConfigurator.LocalLockWaitSetup));
        foreach (NpgsqlBatchCommand command in commands)
            batch.BatchCommands.Add(command);
        return batch;
    }

    /// <summary>Applies <see cref="DatabaseRoute.IsResettable"/> to an open transaction behind a pooler.</summary>
    public static async Task LimitLockWaitsAsync(NpgsqlConnection connection, CancellationToken cancellationToken)
    {
        if (OriginOf(connection) is not { IsResettable: true, IsDirect: false })
            return;

        await using NpgsqlCommand limit = new(PostgresSessionConfigurator.LocalLockWaitSetup, connection);
        await limit.ExecuteNonQueryAsync(cancellationToken);
    }

    /// <summary>Prepares a batch whose text does not vary, if the connection's session can keep the plan.</summary>
    public static Task PrepareIfDirectAsync(NpgsqlBatch batch, CancellationToken cancellationToken = default) =>
        OriginOf(batch.Connection!) is { UsesPlannerSettings: true, IsDirect: true } ? batch.PrepareAsync(cancellationToken) : Task.CompletedTask;

    /// <summary>Returns the start time of the server that a connection first reached, or 0 if it is unknown.</summary>
    public static long ServerStartOf(NpgsqlConnection connection) => OriginOf(connection)?.ServerStart ?? 0;

    /// <inheritdoc cref="DatabaseRoute.IsResettable"/>
    public static bool IsResettable(NpgsqlConnection connection) => OriginOf(connection) is { IsResettable: true };

    public Task<NpgsqlConnection> OpenConnectionAsync(CancellationToken cancellationToken = default) => OpenAsync(blocks: false, cancellationToken);

    /// <summary>Opens a connection on the calling thread. A new connection of a durable profile blocks.</summary>
    public NpgsqlConnection OpenConnection() => OpenAsync(blocks: true, CancellationToken.None).GetAwaiter().GetResult();

    public PooledCommand CreateCommand(string sql) => new(this, sql);

    /// <summary>Returns whether a later connection has reached another server than this open connection.</summary>
    public bool IsOutdated(NpgsqlConnection connection) => OriginOf(connection) is { } origin && origin.Generation != Route.Generation;

    /// <summary>Awaits a command, and reconnects for the next command if the database is read-only.</summary>
    public async Task<T> ObserveAsync<T>(Task<T> command)
    {
        try
        {
            return await command;
        }
        // A standby reports a statement on an unlogged table as unsupported.
        catch (PostgresException e) when (e.SqlState is PostgresErrorCodes.ReadOnlySqlTransaction or PostgresErrorCodes.FeatureNotSupported)
        {
            Reconnect();
            throw;
        }
    }

    /// <summary>Closes the idle connections. Connections that are in use are closed when they are returned.</summary>
    public void Clear()
    {
        _isConnected = false;
        _pool?.Source.Clear();
        _former?.Source.Clear();
    }

    /// <summary>Like <see cref="Clear"/>, but also makes the next connection search for the writable host.</summary>
    public void Reconnect()
    {
        Route.Doubt(_pool?.Host);
        Clear();
    }

    public void Dispose()
    {
        lock (_gate)
            _isDisposed = true;
        _pool?.Source.Dispose();
        CloseFormer();
    }

    public ValueTask DisposeAsync()
    {
        Dispose();
        return ValueTask.CompletedTask;
    }

    private async Task<NpgsqlConnection> OpenAsync(bool blocks, CancellationToken cancellationToken)
    {
        bool isNewUserRejected = false;
        while (true)
        {
            Pool? pool = null;
            try
            {
                if (SelectsHost && !_isConnected)
                {
                    Task<string> search = Route.ChooseAsync(Probe);
                    _ = blocks ? search.GetAwaiter().GetResult() : await search.WaitAsync(cancellationToken);
                }
                pool = (isNewUserRejected ? _former : null) ?? CurrentPool();
                NpgsqlConnection? connection = blocks ? pool.Source.OpenConnection()
                    : SelectsHost ? await OpenUnlessHostChangesAsync(pool, cancellationToken)
                    : await pool.Source.OpenConnectionAsync(cancellationToken);
                if (connection is not null && TryAccept(pool, connection))
                    return connection;
            }
            catch (ObjectDisposedException) when (pool is not null && pool != _pool)
            {
                // Another caller has just replaced the pool.
            }
            catch (Exception e) when (IsLoginRejected(e) && !isNewUserRejected && _former is not null)
            {
                isNewUserRejected = true;
                _login?.ReportRejected(e);
            }
            catch (Exception e) when (!IsLoginRejected(e) && e is not OperationCanceledException)
            {
                // A caller can time out while it waits behind a blocked commit. Other failures show a lost server.
                if (e is NpgsqlException { InnerException: not TimeoutException })
                    Route.WriteBlocker = null;
                if (pool is not null)
                    Doubt(pool);
                if (e is NpgsqlException { InnerException: AuthenticationException cause })
                    throw new NpgsqlException(DatabaseOutageTracker.ReasonOf(e), cause);
                throw;
            }
        }
    }

    // When a connection breaks, the next caller in the pool's queue would wait for the lost host until its timeout.
    private async Task<NpgsqlConnection?> OpenUnlessHostChangesAsync(Pool pool, CancellationToken cancellationToken)
    {
        using CancellationTokenSource abandoned = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task<NpgsqlConnection> opening = pool.Source.OpenConnectionAsync(abandoned.Token).AsTask();
        while (!opening.IsCompleted && await Task.WhenAny(opening, Task.Delay(HostCheckInterval, CancellationToken.None)) != opening)
        {
            if (Route.ChooseAsync(Probe) is { IsCompletedSuccessfully: true } && Route.Host != pool.Host)
                await abandoned.CancelAsync();
        }
        try
        {
            return await opening;
        }
        catch (OperationCanceledException) when (abandoned.IsCancellationRequested && !cancellationToken.IsCancellationRequested)
        {
            return null;
        }
    }

    private static Origin? OriginOf(NpgsqlConnection connection) =>
        Origins.TryGetValue(NpgsqlSocketAccessor.Of(connection), out Origin? origin) ? origin : null;

    private bool TryAccept(Pool pool, NpgsqlConnection connection)
    {
        if ((pool != _pool && pool != _former) || IsOutdated(connection))
        {
            pool.Source.Clear();
            connection.Dispose();
            return false;
        }
        // Use a read-only connection only once, because the endpoint might soon lead to the primary.
        if (OriginOf(connection) is { IsReadOnly: true })
            pool.Source.Clear();
        if (pool == _pool)
            CloseFormer();
        _isConnected = true;
        if (SelectsHost)
        {
            connection.StateChange += (_, _) =>
            {
                if (connection.FullState == ConnectionState.Broken)
                    Doubt(pool);
            };
        }
        return true;
    }

    private void CloseFormer() => Interlocked.Exchange(ref _former, null)?.Source.Dispose();

    private void Doubt(Pool pool)
    {
        Route.Doubt(pool.Host);
        _isConnected = false;
    }

    private Pool CurrentPool()
    {
        lock (_gate)
        {
            ObjectDisposedException.ThrowIf(_isDisposed, this);
            (string? host, string? user, Pool? previous) = (SelectsHost ? Route.Host : null, _login?.ReadUser(), _pool);
            if (previous is not null && previous.Host == host && previous.User == user)
                return previous;
            Pool next = new(host, user, DataSourceFactory.Create(_connectionString, host, _login, _profile, builder =>
            {
                SuppressCancelRequests(builder);
                builder.UsePhysicalConnectionInitializer(connection => Initialize(connection, host), connection => InitializeAsync(connection, host));
            }));
            _pool = next;
            if (previous?.Host != host)
                CloseFormer();
            if (previous?.Host == host && _former is null)
                _former = previous;
            else
                previous?.Source.Dispose();
            return next;
        }
    }

    private PostgresServerState Probe(string host)
    {
        using NpgsqlDataSource source = DataSourceFactory.Create(_connectionString, host, _login, ConnectionProfile.Probe, SuppressCancelRequests);
        try
        {
            using NpgsqlConnection connection = source.OpenConnection();
            PostgresServerState server = PostgresServerState.Read(connection);
            // Report the cause now, because the probe of an unresponsive host outlasts a health check.
            if (server.IsReadOnly && host == Route.Host)
                Route.WriteBlocker = server.WriteBlocker;
            return server;
        }
        // Keep the current host, whose open connections still work. Another writable host could be a former primary.
        catch (PostgresException e) when (IsLoginRejected(e) && host == Route.Host)
        {
            return new PostgresServerState(StartedAt: 0, IsDirect: false, DetectsDisconnect: false, IsStandby: false, IsReadOnly: false, AwaitsStandby: false);
        }
    }

    private void SuppressCancelRequests(NpgsqlDataSourceBuilder builder) =>
        builder.UseLoggerFactory(new NpgsqlCancelRequestSuppressor(() => !_needsCancelRequests, () => Route.HasSentCancelRequest = true));

    private void Initialize(NpgsqlConnection connection, string? host)
    {
        if (_profile.IsDurable)
        {
            NpgsqlBlockingIoExtensions.Initialize(
                connection, opened => InitializeAsync(opened, host), TimeSpan.FromSeconds(PostgresSessionConfigurator.InitializeTimeoutSeconds));
            return;
        }
        NpgsqlSocketAccessor.LimitRetransmissions(connection);
        Record(connection, host, PostgresServerState.Read(connection, BasicSetup(connection)));
    }

    private async Task InitializeAsync(NpgsqlConnection connection, string? host)
    {
        NpgsqlSocketAccessor.LimitRetransmissions(connection);
        Record(connection, host, await (_profile.IsDurable
            ? PostgresSessionConfigurator.InitializeAsync(connection, Route.IsResettable)
            : PostgresServerState.ReadAsync(connection, BasicSetup(connection))));
        if (_verify is not null)
            await _verify(connection);
    }

    private string BasicSetup(NpgsqlConnection connection) => PostgresSessionConfigurator.BasicSetup(connection, _profile, Route.IsResettable);

    private void Record(NpgsqlConnection connection, string? host, PostgresServerState server)
    {
        if (_profile.AcceptsAnyHost)
            return;
        if (host is not null && server.IsReadOnly)
            throw new NpgsqlException($"{host} no longer accepts writes. {server.WriteBlocker}.");
        // Otherwise, abandoned statements that wait for a lock would accumulate on the server.
        _needsCancelRequests = !_profile.IsDurable && !_profile.IsSingleUse && !server.DetectsDisconnect;
        bool usesPlannerSettings = _profile.IsDurable || _profile.UsesPlannerSettings;
        Origin origin = new(
            Route.Observe(server), server.StartedAt, server.IsReadOnly, server.IsReadCommitted, server.IsDirect, usesPlannerSettings, Route.IsResettable);
        Origins.AddOrUpdate(NpgsqlSocketAccessor.Of(connection), origin);
        ConnectionPoolerErrorClassifier.Record(_connectionString, !server.IsDirect);
    }

    private sealed record Origin(
        int Generation, long ServerStart, bool IsReadOnly, bool IsReadCommitted, bool IsDirect, bool UsesPlannerSettings, bool IsResettable);

    private sealed record Pool(string? Host, string? User, NpgsqlDataSource Source);
}
