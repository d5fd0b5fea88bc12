
namespace Coordinator.Installation.Postgres;

/// <summary>
/// One silo's use of a PostgreSQL server that several silos of this machine share, held as a lock on a file: the use of
/// a silo that dies ends with it. Invariant: whoever ends the last use learns that, and no other begins before this
/// object is disposed of, so there is time to stop the server.
/// </summary>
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

    /// <summary>Nobody else uses the server, nor will before <see cref="ShareAsync"/>.</summary>
    public bool IsOnly { get; private set; }

    /// <summary>Waits while the last user before this one stops the server.</summary>
    /// <param name="folder">The parent of PostgreSQL's folder.</param>
    public static Task<SharedServerLock> BeginAsync(string folder, CancellationToken cancellationToken)
    {
        string path = Path.Combine(folder, FileName);
        return FileLock.WaitAsync(
            () => FileLock.TryTake(path) is { } alone ? new SharedServerLock(path, alone, isOnly: true)
                : FileLock.TryShare(path) is { } shared ? new SharedServerLock(path, shared, isOnly: false)
                : null,
            cancellationToken);
    }

    /// <summary>Keeps all others from using the server until it is disposed of; null: somebody uses it.</summary>
    public static IDisposable? TryKeepUnused(string folder) => FileLock.TryTake(Path.Combine(folder, FileName));

    /// <summary>Lets others begin to use the server too.</summary>
    public async Task ShareAsync()
    {
        if (IsOnly)
        {
            Dispose();

            // Not cancelled: a server without a user would be left behind.
            _lock = await FileLock.ShareAsync(_path, CancellationToken.None);
        }
    }

    /// <summary>Whether this was the last use: then the server is the caller's to stop.</summary>
    public bool End()
    {
        lock (_gate)
        {
            if (!IsOnly && _lock is not null)
            {
                // Of several who leave at one moment, the last to let go finds nobody left but the one who stops the server.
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
