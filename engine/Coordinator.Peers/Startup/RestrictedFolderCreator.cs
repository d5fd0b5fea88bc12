namespace Coordinator.Peers.Startup;

/// <summary>
/// Creates a folder that only the silo's user can read. If the silo runs as root, other users can traverse the folder,
/// because PostgreSQL runs in a subfolder as another user. An existing folder keeps its mode.
/// </summary>
internal static class RestrictedFolderCreator
{
    public static void Create(string path)
    {
        if (OperatingSystem.IsWindows() || Directory.Exists(path))
        {
            Directory.CreateDirectory(path);
            return;
        }

        const UnixFileMode own = UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute;
        if (!Environment.IsPrivilegedProcess)
        {
            Directory.CreateDirectory(path, own);
            return;
        }

        // Set the permissions when the folder is created, in case the process exits right afterward. Then set the
        // permissions again, because a strict umask may have cleared some permission bits.
        const UnixFileMode traversable = own | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
        Directory.CreateDirectory(path, traversable);
        File.SetUnixFileMode(path, traversable);
    }
}
