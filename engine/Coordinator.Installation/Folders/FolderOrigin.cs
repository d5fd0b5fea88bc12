using Coordinator.Grains.Storage;

namespace Coordinator.Installation;

/// <summary>
/// Tells a copy of a data folder from the folder itself, by when its lock's file was made. The database in a copy is the same cluster: two
/// silos would give out the same tokens. A folder that was moved, or mounted elsewhere, is no copy; that of a whole disk is not noticed.
/// </summary>
internal static class FolderOrigin
{
    private const string FileName = "folder.origin";

    /// <summary>Null: it is none, or the silo has run there since.</summary>
    /// <exception cref="StartupException">Another silo uses the folder that it was copied from.</exception>
    public static string? FindCopied(string folder)
    {
        string file = Path.Combine(folder, FileName);
        if (!File.Exists(file) || File.ReadAllLines(file) is not [var mark, var original, var machine] || mark == FolderLock.MarkOf(folder))
            return null;
        if (original != folder && FolderLock.IsHeld(original, mark))
        {
            throw new StartupException(
                ExitCode.DataFolderInUse,
                $"The data folder {folder} is a copy of {original}, which another silo is using: both would give out the same locks and tokens. "
                + "Stop that silo first. For a second cluster with the same contents, save a snapshot and start an empty folder with --restore.");
        }
        return $"{original} on {machine}";
    }

    /// <summary>From now on it is no copy.</summary>
    public static void Keep(string folder)
    {
        string file = Path.Combine(folder, FileName), known = $"{FolderLock.MarkOf(folder)}\n{folder}\n{Environment.MachineName}\n";
        if (!File.Exists(file) || File.ReadAllText(file) != known)
            DurableFile.Write(file, known);
    }
}
