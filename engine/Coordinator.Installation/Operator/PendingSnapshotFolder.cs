using Coordinator.Grains.Backup;
using Coordinator.Peers.Startup;

namespace Coordinator.Installation.Operator;

/// <summary>
/// A new folder that holds one snapshot file per Raft group. The folder has a temporary name while the files are being
/// written.
/// </summary>
/// <remarks>
/// Invariant: the folder gets its final name only after all files are complete, verified and durable. An existing
/// folder is never overwritten.
/// </remarks>
internal sealed class PendingSnapshotFolder : IDisposable
{
    private readonly string _partial;
    private bool _isKept;

    private PendingSnapshotFolder(string path, string partial)
    {
        Path = path;
        _partial = partial;
    }

    /// <summary>The absolute final path.</summary>
    public string Path { get; }

    /// <summary>Creates the temporary folder.</summary>
    /// <exception cref="StartupException">The target already exists, or the folder cannot be created.</exception>
    public static PendingSnapshotFolder Create(string folder)
    {
        string path = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(folder));
        if (File.Exists(path) || Directory.Exists(path))
            throw Exists(path);
        string partial = $"{path}.{Guid.NewGuid():N}.partial";
        try
        {
            if (OperatingSystem.IsWindows())
                Directory.CreateDirectory(partial);
            else
                Directory.CreateDirectory(partial, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
            return new PendingSnapshotFolder(path, partial);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new StartupException(ExitCode.Failed, $"Failed to create {path}: {e.Message}", e);
        }
    }

    /// <summary>Writes and verifies the snapshot file of one group.</summary>
    /// <param name="write">Writes the file's content.</param>
    /// <exception cref="StartupException">The written file is corrupt.</exception>
    public async Task<SnapshotFile> AddAsync(int group, Func<Stream, Task> write)
    {
        await using PendingSnapshotFile target = PendingSnapshotFile.Create(System.IO.Path.Combine(_partial, $"group-{group}.snapshot"));
        await write(target.Stream);
        SnapshotFile made = target.Verify();
        target.Keep();
        return made;
    }

    /// <summary>Renames the folder to its final name.</summary>
    /// <exception cref="StartupException">A file or folder with that name was created in the meantime.</exception>
    public void Keep()
    {
        try
        {
            Directory.Move(_partial, Path);
        }
        catch (IOException) when (File.Exists(Path) || Directory.Exists(Path))
        {
            throw Exists(Path);
        }
        _isKept = true;
        PendingSnapshotFile.FlushNameOf(Path);
    }

    public void Dispose()
    {
        if (!_isKept)
            Directory.Delete(_partial, recursive: true);
    }

    private static StartupException Exists(string path) =>
        new(ExitCode.Failed, $"{path} already exists and will not be modified. Choose another name.");
}
