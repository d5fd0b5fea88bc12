namespace Coordinator.Client.Liveness;

/// <summary>The directory of one user's <see cref="LivenessFile"/> objects. This type is thread-safe.</summary>
/// <remarks>
/// Invariant: the directory is used only if no other user can access it, because file names contain session nonces. It
/// must also be on tmpfs, because other file systems do not always show a lock to every process that can see the file.
/// </remarks>
internal sealed class LivenessFolder(string path)
{
    /// <summary>The age until which a file is kept for a server that has not started yet.</summary>
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(10);

    private int _isCleaned;

    /// <summary>The directory that the processes of a machine or pod share, or null on other platforms.</summary>
    public static LivenessFolder? Shared { get; } = LinuxFileInterop.IsSupported ? new($"/dev/shm/coordinator-{LinuxFileInterop.GetUser()}") : null;

    public string Path => path;

    private bool IsUsable => LinuxFileInterop.StatusOf(path) is { } status && status.IsPrivate(LinuxFileInterop.Directory) && LinuxFileInterop.IsInMemory(path);

    /// <summary>Creates the directory if it is missing, and returns whether it can be used.</summary>
    public bool TryPrepare()
    {
        _ = LinuxFileInterop.CreateDirectory(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
        return IsUsable;
    }

    /// <summary>Creates a file, or returns null if that fails. The first call deletes stale files.</summary>
    /// <param name="name">A name that no process has used before.</param>
    public LivenessFile? TryCreate(string name)
    {
        if (!TryPrepare())
            return null;
        if (Interlocked.Exchange(ref _isCleaned, 1) == 0)
            DeleteStale();
        return LivenessFile.TryCreate(PathOf(name));
    }

    /// <inheritdoc cref="LivenessFile.ProvesExit"/>
    public bool ProvesExit(string name) => IsUsable && LivenessFile.ProvesExit(PathOf(name));

    /// <summary>Returns the names of the files that have the given prefix and prove an exit.</summary>
    public IEnumerable<string> FindExited(string prefix) =>
        Find($"{prefix}*", file => LivenessFile.ProvesExit(file.FullName));

    /// <summary>Deletes a file if possible. Deleting a file is always safe, because it only removes a proof.</summary>
    public void Delete(string name) => _ = LinuxFileInterop.Delete(PathOf(name));

    private void DeleteStale()
    {
        DateTime limit = DateTime.UtcNow - Retention;
        foreach (string name in Find("*", file => file.LastWriteTimeUtc < limit && (file.Length == 0 || LivenessFile.ProvesExit(file.FullName))))
            Delete(name);
    }

    private string[] Find(string pattern, Func<FileInfo, bool> isWanted)
    {
        try
        {
            return IsUsable ? [.. new DirectoryInfo(path).EnumerateFiles(pattern).Where(file => file.Exists && isWanted(file)).Select(file => file.Name)] : [];
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // The directory was just removed or changed. Sessions then expire after their TTL.
            return [];
        }
    }

    private string PathOf(string name) => $"{path}/{name}";
}
