using System.Globalization;

namespace Coordinator.Installation;

/// <summary>The folder of all that this silo keeps, used by this process alone while the object lives.</summary>
internal sealed class DataFolder : IDisposable
{
    public const int FirstBeside = 2;

    private readonly FolderLock _lock;

    private DataFolder(string path, FolderLock @lock)
    {
        Path = path;
        _lock = @lock;
    }

    /// <summary>Absolute.</summary>
    public string Path { get; }

    /// <param name="path">Relative to the caller's directory.</param>
    public static DataFolder Open(string path)
    {
        string full = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
        try
        {
            TraversableFolder.Create(full);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new StartupException(
                ExitCode.Failed,
                $"The data folder {full} cannot be created: {e.Message} Choose another with --data (option Coordinator:DataFolder).",
                e);
        }

        return new DataFolder(full, FolderLock.Take(full));
    }

    /// <summary>
    /// In a container the data was once beside the program, and not in the image's volume: it is where it is found.
    /// </summary>
    /// <param name="path">Where the image has it now.</param>
    public static string InContainer(string path, string programFolder)
    {
        string beside = System.IO.Path.Combine(programFolder, "data");
        return !FolderLock.WasTaken(path) && FolderLock.WasTaken(beside) ? beside : path;
    }

    /// <summary>
    /// For another silo beside the one in <paramref name="first"/>: the first folder that no silo uses, so that one which was
    /// stopped or killed gets its own again.
    /// </summary>
    /// <returns>The folder, and which silo of this machine it is: 2 and up.</returns>
    public static (DataFolder Folder, int Number) OpenBeside(string first)
    {
        for (int number = FirstBeside; ; number++)
        {
            try
            {
                return (Open(System.IO.Path.Combine(first, "silos", number.ToString(CultureInfo.InvariantCulture))), number);
            }
            catch (StartupException e) when (e.ExitCode == ExitCode.DataFolderInUse)
            {
                // That silo runs.
            }
        }
    }

    public void Dispose() => _lock.Dispose();
}
