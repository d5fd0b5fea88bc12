using System.Globalization;
using System.Runtime.InteropServices;

namespace Coordinator.Peers.Startup;

/// <summary>
/// Reads the attributes that distinguish a file from its copies, even from copies that preserve timestamps. These
/// attributes are assigned when the file is created. .NET does not expose them on Linux.
/// </summary>
internal static class FileIdentityReader
{
    // Constants for statx(2), which both glibc and musl provide.
    private const int WorkingDirectory = -100;
    private const uint InodeAndBirth = 0x900;
    private const int StatusBytes = 256;

    /// <summary>
    /// Returns a string that identifies the file. On Linux, it consists of the inode number and the birth time, which
    /// is 0 if the file system does not record it.
    /// </summary>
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

    [DllImport("libc", EntryPoint = "statx", BestFitMapping = false)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int GetStatus(int folder, [MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags, uint mask, [Out] byte[] status);
}
