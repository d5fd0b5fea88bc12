using System.Globalization;

namespace Coordinator.Peers.Startup;

/// <summary>The silo's data folder. This process has exclusive use of it until the object is disposed.</summary>
internal sealed class DataFolder : IDisposable
{
    public const int FirstAdditional = 2;

    private readonly FolderLock _lock;

    private DataFolder(string path, FolderLock @lock)
    {
        Path = path;
        _lock = @lock;
    }

    /// <summary>The absolute path of the folder.</summary>
    public string Path { get; }

    /// <summary>Creates the folder if necessary, and locks it.</summary>
    /// <param name="path">An absolute path, or a path relative to the current directory.</param>
    public static DataFolder Open(string path)
    {
        string full = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
        try
        {
            RestrictedFolderCreator.Create(full);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new StartupException(
                ExitCode.Failed,
                $"Failed to create the data folder {full}: {e.Message} Choose another folder with --data (option Coordinator:DataFolder).",
                e);
        }

        return new DataFolder(full, FolderLock.Take(full));
    }

    /// <summary>
    /// Returns the data folder to use in a container. Earlier images stored the data next to the executable instead of
    /// in the volume. That old folder is returned if it has been used and the volume has not.
    /// </summary>
    /// <param name="path">The data folder of the current image.</param>
    public static string InContainer(string path, string programFolder)
    {
        string beside = System.IO.Path.Combine(programFolder, "data");
        return !FolderLock.WasTaken(path) && FolderLock.WasTaken(beside) ? beside : path;
    }

    /// <summary>
    /// Opens a data folder for an additional silo on this machine. <paramref name="first"/> is the data folder of the
    /// machine's first silo. The method takes the lowest-numbered folder that is not locked, so that a restarted silo
    /// gets its previous folder again.
    /// </summary>
    /// <returns>The folder and the number of the silo on this machine, starting at 2.</returns>
    public static (DataFolder Folder, int Number) OpenAdditional(string first)
    {
        for (int number = FirstAdditional; ; number++)
        {
            try
            {
                return (Open(System.IO.Path.Combine(first, "silos", number.ToString(CultureInfo.InvariantCulture))), number);
            }
            catch (StartupException e) when (e.ExitCode == ExitCode.DataFolderInUse)
            {
                // A running silo uses this folder, so try the next one.
            }
        }
    }

    public void Dispose() => _lock.Dispose();
}
