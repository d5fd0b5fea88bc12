using System.Collections.Concurrent;
using System.Diagnostics;
using Npgsql;

namespace Coordinator.Peers.Storage.Connections;

/// <summary>
/// The server that a connection string currently leads to. All connections of a process share this knowledge, so a
/// failover that one of them detects moves all of them. This type is thread-safe.
/// </summary>
internal sealed class DatabaseRoute(string[] hosts)
{
    /// <summary>Covers the longest command timeout, after which a new connection renews the finding.</summary>
    private static readonly TimeSpan BlockerLifetime = TimeSpan.FromSeconds(35);
    private static readonly ConcurrentDictionary<object, DatabaseRoute> Routes = new();

    private readonly Lock _gate = new();
    private Task<string>? _search;
    private volatile string? _host;
    private volatile Finding? _blocker;
    private volatile int _generation;
    private long? _serverStart;

    /// <summary>Occurs when <see cref="Generation"/> increases. A handler must not block.</summary>
    public event Action? ServerChanged;

    /// <summary>Whether the latest connection passed through a pooler.</summary>
    public bool IsPooled { get; private set; }

    /// <summary>Whether a developer or a test is allowed to empty the database.</summary>
    public bool IsResettable { get; private set; }

    public bool HasSeveralHosts => hosts.Length > 1;

    /// <summary>The host of a list that was last found to accept writes, or null.</summary>
    public string? Host => _host;

    /// <summary>Increases when a new connection reaches another writable server than the previous one did.</summary>
    public int Generation => _generation;

    /// <summary>The reason why the server recently responded but could not commit, or null.</summary>
    public string? WriteBlocker
    {
        get => _blocker is { } found && Stopwatch.GetElapsedTime(found.At) < BlockerLifetime ? found.Reason : null;
        set => _blocker = value is null ? null : new Finding(value, Stopwatch.GetTimestamp());
    }

    /// <summary>Whether a <see cref="NpgsqlCancelRequestSuppressor"/> has failed to prevent a request.</summary>
    public bool HasSentCancelRequest { get; set; }

    public static DatabaseRoute Of(NpgsqlConnectionStringBuilder settings) => Routes.GetOrAdd(
        (settings.Host, settings.Port, settings.Database, settings.Username, settings.Options, settings.ApplicationName),
        _ => new DatabaseRoute((settings.Host ?? "").Split(',', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)));

    /// <summary>Sets <see cref="IsResettable"/> for later connections. The last call in a process decides.</summary>
    public static void SetResettable(string connectionString, bool isResettable) =>
        Of(ConnectionStringReader.Read(connectionString)).IsResettable = isResettable;

    /// <summary>Returns the chosen host, after a search if the choice is in doubt.</summary>
    /// <inheritdoc cref="WritableHostSearch.RunAsync" path="/param"/>
    public Task<string> ChooseAsync(Func<string, PostgresServerState> probe)
    {
        lock (_gate)
        {
            // Prefer the current host, because a former primary can return and accept writes.
            if (_search is null or { IsFaulted: true })
                _search = WritableHostSearch.RunAsync([.. hosts.OrderBy(host => host != _host)], probe, chosen => _host = chosen);
            return _search;
        }
    }

    /// <summary>Reports that a host has failed or is read-only.</summary>
    public void Doubt(string? host)
    {
        lock (_gate)
        {
            if (host == _host && _search is { IsCompleted: true })
                _search = null;
        }
    }

    /// <summary>Records the server of a new connection, and returns the connection's generation.</summary>
    public int Observe(PostgresServerState server)
    {
        lock (_gate)
        {
            WriteBlocker = server.WriteBlocker;
            IsPooled = !server.IsDirect;
            if (!server.IsReadOnly && server.StartedAt != _serverStart)
            {
                (_serverStart, _generation) = (server.StartedAt, _generation + 1);
                ServerChanged?.Invoke();
            }
            return _generation;
        }
    }

    private sealed record Finding(string Reason, long At);
}
