using System.Runtime.InteropServices;

namespace Coordinator.Installation;

/// <summary>
/// The volume of a container may be another user's: the first image ran as root, and Docker makes the folder of a bind mount as root. An
/// ordinary user can't help that, so it says what does.
/// </summary>
internal static class ImageVolume
{
    // Of access(2).
    private const int Write = 2;
    private const int Enter = 1;

    /// <exception cref="StartupException">This user cannot write there.</exception>
    public static void Check(string folder)
    {
        if (!Directory.Exists(folder) || CanWrite(folder))
            return;
        throw new StartupException(
            ExitCode.Failed,
            $"{folder} belongs to another user: the first image's volumes are root's, and so is a folder that Docker has made. Start the container "
            + "once with --user 0 --entrypoint own-volume (docker run), or with user: \"0\" and entrypoint: own-volume (compose): it gives the volume to "
            + "the silo's user, and goes on as that one.");
    }

    /// <summary>What an earlier silo has left there has to be this user's, too.</summary>
    private static bool CanWrite(string folder) =>
        MayAccess(folder, Write | Enter) == 0
        && (!FolderLock.WasTaken(folder) || MayAccess(Path.Combine(folder, FolderLock.LockName), Write) == 0);

    [DllImport("libc", EntryPoint = "access")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int MayAccess([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int mode);
}
