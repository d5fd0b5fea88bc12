using Coordinator.Contracts;

namespace Coordinator.Client.Liveness;

/// <summary>
/// A directory in the user's local application data. On Windows, it inherits the permissions of the user's profile.
/// </summary>
/// <remarks>
/// A tool that replaces a locked file with a copy would fake an exit, so only development uses this directory.
/// </remarks>
internal sealed class PortableLivenessFolder(string path) : LivenessFolder(path)
{
    protected override bool IsUsable
    {
        get
        {
            try
            {
                if (MachineBoot.Id == 0 || new DirectoryInfo(Path) is not { Exists: true, LinkTarget: null } folder)
                    return false;

                bool isPrivate = OperatingSystem.IsWindows() || folder.UnixFileMode == OwnerOnly;
                return isPrivate && new DriveInfo(Path).DriveType != DriveType.Network;
            }
            // DriveInfo rejects the path of a network share.
            catch (Exception e) when (IsFileError(e) || e is ArgumentException)
            {
                return false;
            }
        }
    }

    /// <summary>Returns the current user's directory, or null if the user has no profile.</summary>
    public static PortableLivenessFolder? ForUser() => Environment.GetFolderPath(Environment.SpecialFolder.LocalApplicationData) is { Length: > 0 } data
        ? new(System.IO.Path.Combine(data, "coordinator-liveness"))
        : null;

    protected override LivenessFile? TryCreateFile(string file) => PortableLivenessFile.TryCreate(file);

    protected override bool FileProvesExit(string file) => PortableLivenessFile.ProvesExit(file);

    // A file of an earlier boot proves nothing, but must be deleted too.
    protected override bool IsUnlocked(string file) => PortableLivenessFile.ReadIfUnlocked(file) is not null;
}
