using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Registers one silo as a user of a PostgreSQL server that several local silos share. The registration is a file lock,
/// so it ends if the silo dies.
/// </summary>
/// <remarks>
/// Invariant: the last silo to unregister is notified that no other users remain. No other silo can register until the
/// last silo disposes this object. The last silo can therefore stop PostgreSQL safely.
/// </remarks>
internal sealed class PostgresUsageFileLock : IDisposable
{
    private const string FileName = "postgres.users";

    private readonly Lock _gate = new();
    private readonly string _path;
    private FileStream? _lock;

    private PostgresUsageFileLock(string path, FileStream @lock, bool isOnly)
    {
        _path = path;
        _lock = @lock;
        IsOnly = isOnly;
    }

    /// <summary>
    /// Whether this silo is the only user of the PostgreSQL server. If so, no other silo can start using it before
    /// <see cref="ShareAsync"/> is called.
    /// </summary>
    public bool IsOnly { get; private set; }

    /// <summary>
    /// Registers this silo as a user of the PostgreSQL server. Waits if another silo is still starting or stopping the
    /// server.
    /// </summary>
    /// <param name="folder">The parent of the PostgreSQL folder.</param>
    public static Task<PostgresUsageFileLock> BeginAsync(string folder, CancellationToken cancellationToken)
    {
        string path = Path.Combine(folder, FileName);
        return FileLock.WaitAsync(
            () => FileLock.TryTake(path) is { } alone ? new PostgresUsageFileLock(path, alone, isOnly: true)
                : FileLock.TryShare(path) is { } shared ? new PostgresUsageFileLock(path, shared, isOnly: false)
                : null,
            cancellationToken);
    }

    /// <summary>
    /// Prevents any silo from using the PostgreSQL server until the result is disposed. Returns <see langword="null"/>
    /// if the server is in use.
    /// </summary>
    public static IDisposable? TryKeepUnused(string folder) => FileLock.TryTake(Path.Combine(folder, FileName));

    /// <summary>Allows other silos to start using the PostgreSQL server.</summary>
    public async Task ShareAsync()
    {
        if (IsOnly)
        {
            Dispose();

            // Do not cancel this wait, because that would leave PostgreSQL running with no silo responsible for
            // stopping it.
            _lock = await FileLock.ShareAsync(_path, CancellationToken.None);
        }
    }

    /// <summary>
    /// Unregisters this silo as a user of the PostgreSQL server. Returns <see langword="true"/> if it was the last
    /// user, in which case the caller must stop PostgreSQL.
    /// </summary>
    public bool End()
    {
        lock (_gate)
        {
            if (!IsOnly && _lock is not null)
            {
                // Release the shared lock and then try to take the exclusive lock. If several silos exit at once, at
                // least one of them gets the exclusive lock and stops PostgreSQL. The last silo to release its shared
                // lock can fail only if another silo already holds the exclusive lock.
                _lock.Dispose();
                _lock = FileLock.TryTake(_path);
                IsOnly = _lock is not null;
            }

            return IsOnly;
        }
    }

    public void Dispose()
    {
        lock (_gate)
        {
            IsOnly = false;
            _lock?.Dispose();
            _lock = null;
        }
    }
}
