namespace Coordinator.Client.Liveness;

/// <summary>The directory of one user's <see cref="LivenessFile"/> objects. This type is thread-safe.</summary>
/// <remarks>
/// Invariant: the directory is used only if no other user can access it, because file names contain session nonces.
/// </remarks>
internal abstract class LivenessFolder(string path)
{
    /// <summary>The number of the newest files that are kept at any age, for an application's next start.</summary>
    internal const int KeptFiles = 100;

    protected const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;

    /// <summary>The age until which any file is kept for a server that has not started yet.</summary>
    private static readonly TimeSpan Retention = TimeSpan.FromMinutes(10);

    private int _isCleaned;

    /// <summary>The directory that the processes of a machine or pod share, or null if exits are undetected.</summary>
    public static LivenessFolder? Shared { get; internal set; } =
        LinuxFileInterop.IsSupported ? new LinuxLivenessFolder($"/dev/shm/coordinator-{LinuxFileInterop.GetUser()}") : null;

    public string Path => path;

    protected abstract bool IsUsable { get; }

    /// <summary>Makes this process detect exits on every platform.</summary>
    public static void EnableForDevelopment() => Shared ??= PortableLivenessFolder.ForUser();

    public static bool IsFileError(Exception e) => e is IOException or UnauthorizedAccessException;

    /// <summary>Creates the directory if it is missing, and returns whether it can be used.</summary>
    public bool TryPrepare()
    {
        try
        {
            _ = OperatingSystem.IsWindows() ? Directory.CreateDirectory(path) : Directory.CreateDirectory(path, OwnerOnly);
            return IsUsable;
        }
        catch (Exception e) when (IsFileError(e))
        {
            return false;
        }
    }

    /// <summary>Creates a file, or returns null if that fails. The first call deletes stale files.</summary>
    /// <param name="name">A name that no process has used before.</param>
    public LivenessFile? TryCreate(string name)
    {
        if (!TryPrepare())
            return null;

        if (Interlocked.Exchange(ref _isCleaned, 1) == 0)
            DeleteStale();
        return TryCreateFile(PathOf(name));
    }

    /// <summary>Returns whether a file proves that the process that created it has exited.</summary>
    public bool ProvesExit(string name) => IsUsable && FileProvesExit(PathOf(name));

    /// <summary>Returns the names of the files that have the given prefix and prove an exit.</summary>
    public IEnumerable<string> FindExited(string prefix) => [.. Find(prefix).Select(file => file.Name).Where(name => FileProvesExit(PathOf(name)))];

    /// <summary>Deletes a file if possible. Deleting a file is always safe, because it only removes a proof.</summary>
    public void Delete(string name)
    {
        try
        {
            File.Delete(PathOf(name));
        }
        catch (Exception e) when (IsFileError(e))
        {
            // A later process deletes the file.
        }
    }

    protected abstract LivenessFile? TryCreateFile(string file);

    protected abstract bool FileProvesExit(string file);

    protected virtual bool IsUnlocked(string file) => FileProvesExit(file);

    private void DeleteStale()
    {
        DateTime limit = DateTime.UtcNow - Retention;
        foreach (FileInfo file in Find(prefix: "").OrderByDescending(file => file.LastWriteTimeUtc).Skip(KeptFiles))
        {
            if (file.LastWriteTimeUtc < limit && (file.Length == 0 || IsUnlocked(PathOf(file.Name))))
                Delete(file.Name);
        }
    }

    private FileInfo[] Find(string prefix)
    {
        try
        {
            // A search pattern that ends in ".*" has a special meaning on Windows.
            return IsUsable
                ? [.. new DirectoryInfo(path).EnumerateFiles().Where(file => file.Name.StartsWith(prefix, StringComparison.Ordinal) && file.Exists)]
                : [];
        }
        catch (Exception e) when (IsFileError(e))
        {
            // The directory was just removed or changed. Sessions then expire after their TTL.
            return [];
        }
    }

    private string PathOf(string name) => System.IO.Path.Combine(path, name);
}
