namespace Coordinator.Client.Liveness;

/// <summary>A <see cref="LivenessFile"/> that uses <c>flock</c>, and whose identity is its inode.</summary>
/// <remarks>The descriptor is not a <c>SafeHandle</c>, whose finalizer would unlock it.</remarks>
internal sealed class LinuxLivenessFile : LivenessFile
{
    private readonly string _path;
    private int _descriptor;

    private LinuxLivenessFile(string path, int descriptor) => (_path, _descriptor) = (path, descriptor);

    /// <summary>Creates and locks a file, or returns null if that fails. Child processes do not inherit it.</summary>
    public static LinuxLivenessFile? TryCreate(string path)
    {
        int descriptor = LinuxFileInterop.Open(
            path, LinuxFileInterop.ReadWrite | LinuxFileInterop.CreateNew | LinuxFileInterop.CloseOnExec, UnixFileMode.UserRead | UnixFileMode.UserWrite);
        if (descriptor < 0)
            return null;
        LinuxLivenessFile file = new(path, descriptor);
        if (LinuxFileInterop.Lock(descriptor, LinuxFileInterop.TryLockExclusive) == 0 && LinuxFileInterop.StatusOf(descriptor)?.Identity is { } identity
            && LinuxFileInterop.Write(descriptor, identity, identity.Length) == identity.Length)
        {
            return file;
        }
        file.Dispose();
        return null;
    }

    /// <summary>Returns whether the file proves that the process that created it has exited.</summary>
    public static bool ProvesExit(string path)
    {
        int descriptor = LinuxFileInterop.Open(path, LinuxFileInterop.NonBlocking | LinuxFileInterop.CloseOnExec, UnixFileMode.None);
        if (descriptor < 0)
            return false;

        bool hasExited = IsAbandoned(descriptor);
        _ = LinuxFileInterop.Close(descriptor);
        return hasExited;
    }

    private static bool IsAbandoned(int descriptor)
    {
        if (LinuxFileInterop.StatusOf(descriptor) is not { } status || !status.IsPrivate(LinuxFileInterop.RegularFile))
            return false;

        // The first read avoids locking a new file before its creator does.
        if (!Contains(descriptor, status.Identity))
            return false;

        // Only the read under the lock is proof, because a living creator can empty and unlock the file in between.
        bool hasLock = LinuxFileInterop.Lock(descriptor, LinuxFileInterop.TryLockShared) == 0;
        return hasLock && Contains(descriptor, status.Identity);
    }

    public override void Dispose()
    {
        if (_descriptor < 0 || LinuxFileInterop.Truncate(_descriptor, 0) != 0)
            return;
        _ = LinuxFileInterop.Delete(_path);
        Close();
    }

    internal override void Close()
    {
        _ = LinuxFileInterop.Close(_descriptor);
        _descriptor = -1;
    }

    private static bool Contains(int descriptor, byte[] identity)
    {
        byte[] content = new byte[identity.Length];
        return LinuxFileInterop.Read(descriptor, content, content.Length, 0) == content.Length && content.AsSpan().SequenceEqual(identity);
    }
}
