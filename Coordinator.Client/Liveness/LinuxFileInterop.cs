using System.Runtime.InteropServices;

namespace Coordinator.Client.Liveness;

/// <summary>
/// The Linux system calls that liveness files need. <see cref="FileShare"/> is not a substitute, because .NET ignores
/// most locking errors, and an application can turn that locking off.
/// </summary>
internal static class LinuxFileInterop
{
    // These constants have the same values on x64 and Arm64.
    public const int ReadWrite = 0x2;
    public const int CreateNew = 0xC0;
    public const int NonBlocking = 0x800;
    public const int CloseOnExec = 0x80000;
    public const int TryLockShared = 1 | 4;
    public const int TryLockExclusive = 2 | 4;
    public const int Directory = 0x4000;
    public const int RegularFile = 0x8000;

    private const int WorkingDirectory = -100;
    private const int NoFollow = 0x100;
    private const int EmptyPath = 0x1000;
    private const uint BasicStatusAndBirth = 0xFFF;
    private const int StatusBytes = 256;
    private const long Tmpfs = 0x01021994;

    public static bool IsSupported => OperatingSystem.IsLinux() && RuntimeInformation.ProcessArchitecture is Architecture.X64 or Architecture.Arm64;

    /// <summary>Returns the status of a path without following a link, or null if the status is unavailable.</summary>
    public static Status? StatusOf(string path) => StatusOf(WorkingDirectory, path, NoFollow);

    /// <summary>Returns the status of an open file, or null if the status is unavailable.</summary>
    public static Status? StatusOf(int descriptor) => StatusOf(descriptor, "", EmptyPath);

    public static bool IsInMemory(string path)
    {
        byte[] status = new byte[StatusBytes];
        return GetFileSystem(path, status) == 0 && BitConverter.ToInt64(status) == Tmpfs;
    }

    [DllImport("libc", EntryPoint = "geteuid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern uint GetUser();

    [DllImport("libc", EntryPoint = "open", BestFitMapping = false)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern int Open([MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags, UnixFileMode mode);

    [DllImport("libc", EntryPoint = "flock")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern int Lock(int descriptor, int operation);

    [DllImport("libc", EntryPoint = "pread")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern nint Read(int descriptor, [Out] byte[] buffer, nint count, long offset);

    [DllImport("libc", EntryPoint = "write")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern nint Write(int descriptor, byte[] buffer, nint count);

    [DllImport("libc", EntryPoint = "ftruncate")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern int Truncate(int descriptor, long length);

    [DllImport("libc", EntryPoint = "unlink", BestFitMapping = false)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern int Delete([MarshalAs(UnmanagedType.LPUTF8Str)] string path);

    [DllImport("libc", EntryPoint = "close")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    public static extern int Close(int descriptor);

    private static Status? StatusOf(int descriptor, string path, int flags)
    {
        byte[] status = new byte[StatusBytes];
        try
        {
            return GetStatus(descriptor, path, flags, BasicStatusAndBirth, status) == 0 ? new Status(status) : null;
        }
        catch (EntryPointNotFoundException)
        {
            // Versions of musl before 1.2.5 lack statx.
            return null;
        }
    }

    [DllImport("libc", EntryPoint = "statx", BestFitMapping = false)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int GetStatus(int descriptor, [MarshalAs(UnmanagedType.LPUTF8Str)] string path, int flags, uint mask, [Out] byte[] status);

    [DllImport("libc", EntryPoint = "statfs", BestFitMapping = false)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static extern int GetFileSystem([MarshalAs(UnmanagedType.LPUTF8Str)] string path, [Out] byte[] status);

    /// <summary>A <c>struct statx</c>.</summary>
    public sealed class Status(byte[] bytes)
    {
        private const int TypeAndPermissionsOfOthers = 0xF03F;

        /// <summary>The inode number, birth time and device, which distinguish a file from its copies.</summary>
        public byte[] Identity => [.. bytes.AsSpan(32, 8), .. bytes.AsSpan(80, 12), .. bytes.AsSpan(136, 8)];

        /// <summary>Returns whether the file has the given type, and only this process's user can access it.</summary>
        public bool IsPrivate(int type) =>
            BitConverter.ToUInt32(bytes, 20) == GetUser() && (BitConverter.ToUInt16(bytes, 28) & TypeAndPermissionsOfOthers) == type;
    }
}
