namespace Coordinator.Peers.Startup;

/// <summary>
/// Acquires shared or exclusive file locks. The kernel releases such a lock when the process exits for any reason.
/// </summary>
internal static class FileLock
{
    private const int WindowsSharingViolation = unchecked((int)0x80070020);
    private const int LinuxWouldBlock = 11;
    private const int MacWouldBlock = 35;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Acquires a shared lock, or returns <see langword="null"/> if the file is locked exclusively.</summary>
    public static FileStream? TryShare(string path) => TryOpen(path, FileShare.Read, FileAccess.Read);

    /// <summary>Acquires an exclusive lock, or returns <see langword="null"/> if the file is already locked.</summary>
    public static FileStream? TryTake(string path)
    {
        try
        {
            // Open the file for writing, because NFS grants an exclusive lock only to writers. If the file were opened
            // read-only there, .NET would silently continue without the lock.
            return TryOpen(path, FileShare.None, FileAccess.ReadWrite);
        }
        catch (UnauthorizedAccessException)
        {
            return TryOpen(path, FileShare.None, FileAccess.Read);
        }
    }

    public static Task<FileStream> ShareAsync(string path, CancellationToken cancellationToken) =>
        WaitAsync(() => TryShare(path), cancellationToken);

    public static Task<FileStream> TakeAsync(string path, CancellationToken cancellationToken) =>
        WaitAsync(() => TryTake(path), cancellationToken);

    /// <summary>
    /// Returns whether the exception means that the file is locked, as opposed to another error such as a full disk.
    /// </summary>
    public static bool IsHeld(IOException rejection) => rejection.HResult is WindowsSharingViolation or LinuxWouldBlock or MacWouldBlock;

    /// <summary>Polls until the lock is acquired.</summary>
    public static async Task<T> WaitAsync<T>(Func<T?> tryGet, CancellationToken cancellationToken)
        where T : class
    {
        while (true)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (tryGet() is { } held)
            {
                return held;
            }

            await Task.Delay(PollInterval, cancellationToken);
        }
    }

    private static FileStream? TryOpen(string path, FileShare share, FileAccess access)
    {
        FileStreamOptions options = new() { Mode = FileMode.OpenOrCreate, Access = access, Share = share };
        if (!OperatingSystem.IsWindows())
        {
            // Restrict access, because any user who can open the file can lock it and block others.
            options.UnixCreateMode = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        }

        try
        {
            return new FileStream(path, options);
        }
        catch (IOException e) when (IsHeld(e))
        {
            return null;
        }
    }
}
