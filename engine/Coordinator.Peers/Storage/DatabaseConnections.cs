using System.Net.Sockets;
using Npgsql;

namespace Coordinator.Grains.Storage;

/// <summary>
/// The connections to one database. Invariant: whoever gets one gets a session whose settings were verified when it was
/// made (rule 7), and none while the last check refuses the server.
/// </summary>
internal sealed class DatabaseConnections : IAsyncDisposable
{
    private const int VerifyTimeoutSeconds = 5;

    /// <summary>What a slow disk still reads, or writes together with the server's own log.</summary>
    private const int BytesPerSecondMin = 2 * 1024 * 1024;

    private readonly NpgsqlDataSource _source;
    private readonly DatabaseReconnectBackoff _reconnection;
    private readonly SemaphoreSlim _shared = new(ConnectionSettings.SharedMax);
    private readonly TimeProvider _time;
    private volatile IReadOnlyList<string> _refusals = [];
    private volatile PostgresNotice? _warning;
    private int _generation;

    public DatabaseConnections(PeerDatabaseOptions options, TimeProvider time)
    {
        _source = ConnectionSettings.Source(ConnectionSettings.Build(options), options.DataSource, VerifyAsync);
        _reconnection = new DatabaseReconnectBackoff(options.ReconnectDelayMin, options.ReconnectDelayMax, time);
        _time = time;
        CommandTimeout = options.CommandTimeout;
        WriteTimeout = options.WriteTimeout;
        CheckInterval = options.CheckInterval;
    }

    public TimeSpan CheckInterval { get; }

    public TimeSpan CommandTimeout { get; }

    public TimeSpan WriteTimeout { get; }

    public TimeProvider Time => _time;

    /// <summary>Set by the check; while not empty, nothing is read or written but by the check itself.</summary>
    public IReadOnlyList<string> Refusals
    {
        get => _refusals;
        set => _refusals = value;
    }

    /// <summary>
    /// Increases with each <see cref="Discard"/>. A caller that keeps a connection reads the value before it connects, and
    /// reconnects when the value has changed.
    /// </summary>
    public int Generation => Volatile.Read(ref _generation);

    /// <summary>
    /// Retires all connections because the database has become read-only. New connections reach the database that
    /// replaces it, through another host of the connection string or a changed DNS record.
    /// </summary>
    public void Discard()
    {
        _source.Clear();
        Interlocked.Increment(ref _generation);
    }

    /// <exception cref="DatabaseRefusedException">The connection's database is read-only, and all connections are retired.</exception>
    public async Task RequireWritableAsync(NpgsqlConnection connection)
    {
        if (await ServerRequirements.ReadAsync(connection) is { IsReadOnly: true } settings)
        {
            Discard();
            throw Refused(settings.Refusals());
        }
    }

    /// <summary>Keeps the last warning of the server that casts no doubt on a commit, until the check tells it.</summary>
    public void KeepWarning(PostgresNotice warning) => _warning = warning;

    public PostgresNotice? TakeWarning() => Interlocked.Exchange(ref _warning, null);

    public Task<NpgsqlConnection> OpenAsync(CancellationToken cancellationToken) =>
        _refusals is { Count: > 0 } refusals
            ? Task.FromException<NpgsqlConnection>(Refused(refusals))
            : OpenForCheckAsync(cancellationToken);

    /// <summary>Also while the last check refuses the server.</summary>
    public async Task<NpgsqlConnection> OpenForCheckAsync(CancellationToken cancellationToken)
    {
        await _reconnection.WaitAsync(cancellationToken);
        try
        {
            NpgsqlConnection connection = await _source.OpenConnectionAsync(cancellationToken);
            _reconnection.Succeeded();
            return connection;
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.TooManyConnections)
        {
            _reconnection.Failed();
            throw new NpgsqlException(
                "The PostgreSQL server has no connection left for this silo, which takes up to 20: raise max_connections, or the "
                + $"limit of its role or database. The server says: {e.MessageText}.",
                e);
        }
        catch (Exception e) when (e is not OperationCanceledException)
        {
            _reconnection.Failed();
            throw;
        }
    }

    /// <summary>
    /// Runs <paramref name="command"/> on a shared connection, watched. Cancelling closes the socket: what the server
    /// makes of the command is then unknown.
    /// </summary>
    /// <param name="bytes">What it reads or writes, for which it has more time.</param>
    /// <exception cref="UnconfirmedException">A synchronous standby has not confirmed it.</exception>
    /// <exception cref="CorruptRowException">The server can't read what it has stored.</exception>
    public async Task<T> UseAsync<T>(
        Func<NpgsqlConnection, Task<T>> command, CancellationToken cancellationToken, long bytes = 0)
    {
        TimeSpan timeout = CommandTimeout + TimeFor(bytes);
        await _shared.WaitAsync(cancellationToken);
        try
        {
            await using NpgsqlConnection connection = await OpenAsync(cancellationToken);
            var warnings = new LastServerWarning(connection, this);
            T result = await Watchdog.RunAsync(
                connection, () => command(connection), timeout, _time, cancellationToken);
            return warnings.Last is { } warning ? throw new UnconfirmedException(warning) : result;
        }
        catch (PostgresException e) when (DamagedStorage.Describe(e) is { } damage)
        {
            throw new CorruptRowException(damage);
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.ReadOnlySqlTransaction)
        {
            Discard();
            throw;
        }
        finally
        {
            _shared.Release();
        }
    }

    /// <summary>What a command has beyond its time-out for so much that it reads or writes: without it a slow disk would never be done.</summary>
    public static TimeSpan TimeFor(long bytes) => TimeSpan.FromSeconds((double)bytes / BytesPerSecondMin);

    /// <summary>
    /// Whether <paramref name="e"/> says that the database cannot be used now, not that this program is wrong.
    /// </summary>
    public static bool IsFault(Exception e) =>
        e is NpgsqlException or DatabaseRefusedException or UnconfirmedException or TimeoutException or SocketException
            or IOException;

    public ValueTask DisposeAsync() => _source.DisposeAsync();

    internal static DatabaseRefusedException Refused(IReadOnlyList<string> refusals) =>
        new($"The PostgreSQL server is refused: {string.Join("; ", refusals)}.") { Refusals = refusals };

    private static async Task VerifyAsync(NpgsqlConnection connection)
    {
        _ = ConnectionSocket.Of(connection);
        ServerRequirements settings = await ServerRequirements.ReadAsync(connection);
        if (settings.Refusals() is { Count: > 0 } refusals)
        {
            throw Refused(refusals);
        }

        // The time-outs of a role or database would end the sessions of a group at rest. Not every version knows both.
        await using var timeouts = new NpgsqlCommand(
            """
            SELECT count(set_config(name, '0', false)) FROM (VALUES ('idle_session_timeout'), ('transaction_timeout')) AS known (name)
            WHERE current_setting(name, true) IS NOT NULL
            """,
            connection);
        timeouts.CommandTimeout = VerifyTimeoutSeconds;
        await timeouts.ExecuteNonQueryAsync();

        // Not every platform of the server can see a client's death while a statement runs; there it stays off.
        await using var command = new NpgsqlCommand("SET client_connection_check_interval = '2s'", connection);
        command.CommandTimeout = VerifyTimeoutSeconds;
        try
        {
            await command.ExecuteNonQueryAsync();
        }
        catch (PostgresException e) when (e.SqlState == PostgresErrorCodes.InvalidParameterValue)
        {
        }
    }
}
