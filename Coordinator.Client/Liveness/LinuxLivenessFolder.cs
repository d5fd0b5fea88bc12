namespace Coordinator.Client.Liveness;

/// <summary>
/// A directory on tmpfs, because other file systems do not always show a lock to every process that can see the file.
/// </summary>
internal sealed class LinuxLivenessFolder(string path) : LivenessFolder(path)
{
    protected override bool IsUsable =>
        LinuxFileInterop.StatusOf(Path) is { } status && status.IsPrivate(LinuxFileInterop.Directory) && LinuxFileInterop.IsInMemory(Path);

    protected override LivenessFile? TryCreateFile(string file) => LinuxLivenessFile.TryCreate(file);

    protected override bool FileProvesExit(string file) => LinuxLivenessFile.ProvesExit(file);
}
