using System.Net.Sockets;
using System.Security.Authentication;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Peers.Status;
using Coordinator.Peers.Storage.Connections;
using Microsoft.Extensions.Logging;
using Npgsql;

namespace Coordinator.Peers.Storage.Health;

/// <summary>
/// Tracks whether a database is unavailable, from the first failed command to the next successful one. Request routing,
/// placement and the status all use this signal. This type is thread-safe.
/// </summary>
/// <remarks>
/// Invariants: an outage is logged once when it starts and once when it ends, however many operations fail. The loss
/// of open connections is not logged if new ones work. The description never contains credentials.
/// </remarks>
internal sealed class DatabaseOutageTracker(string connectionString, TimeProvider time, DatabaseRoute? route = null)
{
    private const string Separator = " is unavailable: ";

    /// <summary>The key of the stall warning, which differs from all peer ids.</summary>
    private const long Stall = 0;

    private static readonly TimeSpan WarningInterval = TimeSpan.FromMinutes(1);

    /// <summary>How long connections must keep breaking before that alone is logged as an outage.</summary>
    private static readonly TimeSpan MinConnectionLoss = TimeSpan.FromSeconds(1);

    private readonly Lock _gate = new();
    private readonly Dictionary<object, long> _warnedAt = [];
    private volatile string? _description;
    private volatile string? _fullDisk;
    private volatile string? _blocked;
    private bool _hasResponded;
    private bool _isLogged;
    private long _since;

    /// <summary>Occurs when <see cref="Problem"/> changes. A handler must not block.</summary>
    public event Action? Changed;

    /// <summary>
    /// Describes a full disk, blocked commits or else the outage. A full disk is reported until a write succeeds,
    /// because reads still work, or PostgreSQL stops and later errors no longer name the cause.
    /// </summary>
    public string? Problem => _fullDisk ?? _blocked ?? _description;

    /// <summary>Whether an operation has failed on a database that responds but cannot commit.</summary>
    public bool IsBlocked => _blocked is not null;

    /// <summary>The host, port and name of the database.</summary>
    public string Name { get; } = NameOf(connectionString);

    /// <summary>Names the database and the cause. Null if the database is available.</summary>
    public string? Description => _description;

    /// <inheritdoc cref="Name"/>
    public static string NameOf(string connectionString) => Format(DataSourceFactory.Parse(connectionString));

    /// <summary>Returns whether the exception shows an unavailable database rather than one failed statement.</summary>
    public static bool IsOutage(Exception e) => e is PostgresException reported
        ? reported.InvariantSeverity is "FATAL" or "PANIC" || reported.IsPoolerOutage()
        : e is not (DatabaseRefusedException or UnconfirmedException or CorruptRowException) && DatabaseConnectionPool.IsFault(e);

    /// <summary>Describes why a database is unavailable, without a final period.</summary>
    public static string ReasonOf(Exception failure) => failure switch
    {
        NpgsqlException { InnerException: SocketException socket } => ReasonOf(socket),
        SocketException { SocketErrorCode: SocketError.HostNotFound or SocketError.TryAgain } => "Its host name could not be resolved",
        // If all connections of a pool wait for the database, Npgsql's message advises a larger pool.
        NpgsqlException { InnerException: TimeoutException } => "It did not respond in time",
        // Npgsql's own message omits the cause, such as an untrusted certificate.
        NpgsqlException { InnerException: AuthenticationException cause } => $"The TLS handshake failed: {cause.GetBaseException().Message.TrimEnd('.')}",
        // PostgreSQL's own message can claim that a SELECT is not allowed.
        PostgresException { SqlState: PostgresErrorCodes.ReadOnlySqlTransaction } => "It is read-only",
        _ => failure.Message.TrimEnd('.'),
    };

    /// <summary>
    /// Names the unavailable databases of a group, or returns null if none is known. The reports of the peers come
    /// first, because a server detects an outage late if it runs no peer in that database.
    /// </summary>
    public static string? Summarize(GroupStatus status)
    {
        string[] reported =
        [
            .. status.Peers.Select(peer => peer.Detail).OfType<string>().Where(detail => detail.Contains(Separator, StringComparison.Ordinal))
                .DistinctBy(detail => detail[..detail.IndexOf(Separator, StringComparison.Ordinal)]),
        ];
        return reported.Length > 0 ? string.Join(' ', reported) : status.Database?.Outage;
    }

    /// <summary>
    /// Returns whether a leader should log that this database has stalled. All groups stall together, so only one of
    /// them logs, and none does once the outage itself has been logged.
    /// </summary>
    public bool ShouldLogStall() => _description is null && IsWarningDue(Stall);

    /// <summary>
    /// Returns whether a leader in this database should warn of an unresponsive follower. A failed server or database
    /// affects the same follower of all groups, so only one of them warns.
    /// </summary>
    public bool ShouldWarnOfUnresponsive(long follower) => IsWarningDue(follower);

    /// <summary>
    /// Reports a failed operation, and returns whether the caller should log it. An outage and blocked commits have
    /// their own events. Any other cause is logged once a minute, because all peers keep retrying.
    /// </summary>
    /// <param name="operation">A constant that identifies the caller's log message.</param>
    public bool ShouldLogFailure(ILogger log, Exception failure, string operation) =>
        !Report(log, failure) && !IsBlocked && IsWarningDue((operation, failure.GetType(), (failure as PostgresException)?.SqlState));

    /// <summary>Reports a failed operation.</summary>
    /// <returns><see langword="false"/> if the failure is no outage, in which case the caller must log it.</returns>
    public bool Report(ILogger log, Exception failure)
    {
        if (failure is PostgresException { SqlState: PostgresErrorCodes.DiskFull } full)
            SetFullDisk($"Database {Name}{Separator}Its disk is full ({full.MessageText}). Free up space or enlarge the disk.");
        UpdateBlocked(log);
        if (!IsOutage(failure))
            return false;
        Begin(log, failure);
        return true;
    }

    /// <summary>Starts an outage, or updates the cause of the current outage.</summary>
    public void Begin(ILogger log, Exception failure)
    {
        UpdateBlocked(log);
        string reason = ConnectionPoolerErrorClassifier.Explain(ReasonOf(failure), failure, Name);
        lock (_gate)
        {
            string? before = _description;
            _description = $"Database {Name}{Separator}{reason}.";
            if (before is null)
                _since = time.GetTimestamp();

            // An available database also ends connections. If it is unavailable, the next attempt to connect fails.
            bool isProven = !IsLostConnection(failure) || time.GetElapsedTime(_since) >= MinConnectionLoss;
            if (isProven && !_isLogged)
            {
                _isLogged = true;
                StorageLogMessages.DatabaseUnavailable(log, Name, reason);
            }

            if (before == _description)
                return;
        }
        Changed?.Invoke();
    }

    /// <summary>Reports that the database has stored a write.</summary>
    public void EndByWrite(ILogger log)
    {
        SetFullDisk(null);
        route?.WriteBlocker = null;
        End(log);
    }

    /// <summary>Reports that the database has responded. The outage continues while commits are blocked.</summary>
    public void End(ILogger log)
    {
        Volatile.Write(ref _hasResponded, true);
        if (Problem is not null)
            UpdateBlocked(log);
        if (_description is null || IsBlocked)
            return;
        lock (_gate)
        {
            if (_description is null)
                return;
            _description = null;
            if (_isLogged)
                StorageLogMessages.DatabaseAvailable(log, Name, DurationFormat.Of(time.GetElapsedTime(_since)));
            _isLogged = false;
        }
        Changed?.Invoke();
    }

    /// <summary>Returns whether the database has responded since the previous call.</summary>
    public bool TakeHasResponded() => Interlocked.Exchange(ref _hasResponded, false);

    /// <summary>Returns whether the failure shows only that one open connection has ended.</summary>
    private static bool IsLostConnection(Exception failure) => failure is
        PostgresException { SqlState: PostgresErrorCodes.AdminShutdown or PostgresErrorCodes.IdleSessionTimeout }
        or NpgsqlException { InnerException: IOException or InvalidOperationException };

    private void UpdateBlocked(ILogger log)
    {
        string? reason = route?.WriteBlocker, description = reason is null ? null : $"Database {Name}{Separator}{reason}.";
        if (Interlocked.Exchange(ref _blocked, description) == description)
            return;
        if (reason is not null)
            StorageLogMessages.WritesBlocked(log, Name, reason);
        Changed?.Invoke();
    }

    private void SetFullDisk(string? description)
    {
        if (Interlocked.Exchange(ref _fullDisk, description) != description)
            Changed?.Invoke();
    }

    private bool IsWarningDue(object key)
    {
        lock (_gate)
        {
            if (_warnedAt.TryGetValue(key, out long last) && time.GetElapsedTime(last) < WarningInterval)
                return false;
            _warnedAt[key] = time.GetTimestamp();
            return true;
        }
    }

    private static string Format(NpgsqlConnectionStringBuilder settings) =>
        $"{settings.Host}{(settings.Host?.Contains(':', StringComparison.Ordinal) == true ? "" : $":{settings.Port}")}"
        + $"/{settings.Database ?? settings.Username}";
}
