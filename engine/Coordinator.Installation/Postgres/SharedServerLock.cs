
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// Represents one silo's use of a PostgreSQL server that several local silos share. It is held as a file lock, so the
/// use ends if the silo dies.
/// </summary>
/// <remarks>
/// Invariant: the silo that ends the last use is informed of that, and no new use begins until it disposes this object,
/// so it has time to stop the server.
/// </remarks>
internal sealed class SharedServerLock : IDisposable
{
    private const string FileName = "postgres.users";

    private readonly Lock _gate = new();
    private readonly string _path;
    private FileStream? _lock;

    private SharedServerLock(string path, FileStream @lock, bool isOnly)
    {
        _path = path;
        _lock = @lock;
        IsOnly = isOnly;
    }

    /// <summary>
    /// Whether this is the only use of the server. If so, no other use can begin before <see cref="ShareAsync"/> is
    /// called.
    /// </summary>
    public bool IsOnly { get; private set; }

    /// <summary>Begins a use, waiting if the previous last user is still stopping the server.</summary>
    /// <param name="folder">The parent of the PostgreSQL folder.</param>
    public static Task<SharedServerLock> BeginAsync(string folder, CancellationToken cancellationToken)
    {
        string path = Path.Combine(folder, FileName);
        return FileLock.WaitAsync(
            () => FileLock.TryTake(path) is { } alone ? new SharedServerLock(path, alone, isOnly: true)
                : FileLock.TryShare(path) is { } shared ? new SharedServerLock(path, shared, isOnly: false)
                : null,
            cancellationToken);
    }

    /// <summary>
    /// Prevents any use of the server until the result is disposed. Returns <see langword="null"/> if the server is in
    /// use.
    /// </summary>
    public static IDisposable? TryKeepUnused(string folder) => FileLock.TryTake(Path.Combine(folder, FileName));

    /// <summary>Allows other silos to begin using the server.</summary>
    public async Task ShareAsync()
    {
        if (IsOnly)
        {
            Dispose();

            // Do not cancel this wait, because that would leave a server running without a user.
            _lock = await FileLock.ShareAsync(_path, CancellationToken.None);
        }
    }

    /// <summary>
    /// Ends this use. Returns <see langword="true"/> if it was the last one, in which case the caller must stop the
    /// server.
    /// </summary>
    public bool End()
    {
        lock (_gate)
        {
            if (!IsOnly && _lock is not null)
            {
                // If several silos exit at once, the last to release its lock either gets the exclusive lock or finds
                // it held by the silo that stops the server.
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
