namespace Coordinator.Installation;

/// <summary>
/// Creates a folder that only the silo's user can read. If the silo is root, other users may pass through it:
/// PostgreSQL runs as one of them, in a folder below. A folder that exists keeps its mode.
/// </summary>
internal static class TraversableFolder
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

        // From the beginning, as the process may end at any moment; and set again, since a strict umask takes it away.
        const UnixFileMode traversable = own | UnixFileMode.GroupExecute | UnixFileMode.OtherExecute;
        Directory.CreateDirectory(path, traversable);
        File.SetUnixFileMode(path, traversable);
    }
}
