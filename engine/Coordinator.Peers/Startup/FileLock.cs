namespace Coordinator.Installation;

/// <summary>
/// A lock on a file that the kernel holds: it lets go when the process dies, however it dies. Any number of processes
/// share it, or one has it alone.
/// </summary>
internal static class FileLock
{
    private const int WindowsSharingViolation = unchecked((int)0x80070020);
    private const int LinuxWouldBlock = 11;
    private const int MacWouldBlock = 35;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>Null: somebody has it alone.</summary>
    public static FileStream? TryShare(string path) => TryOpen(path, FileShare.Read, FileAccess.Read);

    /// <summary>Null: somebody has it, alone or shared.</summary>
    public static FileStream? TryTake(string path)
    {
        try
        {
            // NFS gives an exclusive lock only to who may write, and .NET goes on without one where it is refused for that.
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

    /// <summary>Whether somebody has it; any other reason, such as a full disk, is no lock.</summary>
    public static bool IsHeld(IOException refusal) => refusal.HResult is WindowsSharingViolation or LinuxWouldBlock or MacWouldBlock;

    /// <summary>Asks until it is given.</summary>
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
            // Who can open the file can lock it, and keep others waiting.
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
