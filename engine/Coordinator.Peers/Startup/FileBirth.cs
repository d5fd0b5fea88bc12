using System.Globalization;
using System.Runtime.InteropServices;

namespace Coordinator.Installation;

/// <summary>
/// What a file has from the moment when it was made, and its copies have not, whatever times they take over. .NET doesn't tell it on Linux.
/// </summary>
internal static class FileBirth
{
    // Of statx(2), which glibc and musl have.
    private const int WorkingDirectory = -100;
    private const uint InodeAndBirth = 0x900;
    private const int StatusBytes = 256;

    /// <summary>On Linux the file's number, and the time of its making, which is 0 where the file system doesn't keep it.</summary>
    public static string MarkOf(string path)
    {
        if (OperatingSystem.IsLinux() && Find(path) is { } found)
            return found;
        return File.GetCreationTimeUtc(path).Ticks.ToString(CultureInfo.InvariantCulture);
    }

    private static string? Find(string path)
    {
        byte[] status = new byte[StatusBytes];
        try
        {
            if (GetStatus(WorkingDirectory, path, 0, InodeAndBirth, status) != 0)
                return null;
        }
        catch (EntryPointNotFoundException)
        {
            return null;
        }
        return string.Create(
            CultureInfo.InvariantCulture,
            $"{BitConverter.ToUInt64(status, 32)}.{BitConverter.ToInt64(status, 80)}.{BitConverter.ToUInt32(status, 88)}");
    }

    [DllImport("libc", EntryPoint = "statx")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int GetStatus(int folder, [MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags, uint mask, [Out] byte[] status);
}
