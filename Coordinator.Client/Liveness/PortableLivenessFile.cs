using System.Collections.Concurrent;
using System.Text;
using Coordinator.Contracts;
using Microsoft.Win32.SafeHandles;

namespace Coordinator.Client.Liveness;

/// <summary>
/// A <see cref="LivenessFile"/> that uses <see cref="FileShare.None"/>, and whose identity is its machine and path.
/// </summary>
/// <remarks>
/// .NET ignores most locking errors, and each process can turn locking off. The creator and every reader therefore
/// trust their lock only if a second lock fails.
/// </remarks>
internal sealed class PortableLivenessFile : LivenessFile
{
    /// <summary>The locked files of this process. Without these references, a finalizer could unlock a file.</summary>
    private static readonly ConcurrentDictionary<string, SafeFileHandle> Locked = new(StringComparer.Ordinal);

    private readonly string _path;

    private PortableLivenessFile(string path) => _path = path;

    /// <summary>The <see cref="Exception.HResult"/> for <c>ERROR_SHARING_VIOLATION</c> or <c>EWOULDBLOCK</c>.</summary>
    private static int LockConflict => OperatingSystem.IsWindows() ? unchecked((int)0x80070020) : OperatingSystem.IsLinux() ? 11 : 35;

    /// <inheritdoc cref="LinuxLivenessFile.TryCreate"/>
    public static PortableLivenessFile? TryCreate(string path)
    {
        PortableLivenessFile? file = null;
        try
        {
            Locked[path] = File.OpenHandle(path, FileMode.CreateNew, FileAccess.ReadWrite, FileShare.None);
            file = new(path);
            if (IsLocked(path))
            {
                RandomAccess.Write(Locked[path], IdentityOf(path), 0);
                return file;
            }
        }
        catch (Exception e) when (LivenessFolder.IsFileError(e))
        {
            // Without a file, the session expires after its TTL.
        }

        file?.Dispose();
        return null;
    }

    /// <inheritdoc cref="LinuxLivenessFile.ProvesExit"/>
    public static bool ProvesExit(string path) => ReadIfUnlocked(path) is { } content && content.AsSpan().SequenceEqual(IdentityOf(path));

    /// <summary>Reads the identity in a file under a verified lock, or returns null if that fails.</summary>
    public static byte[]? ReadIfUnlocked(string path)
    {
        // These checks avoid locking a new file before its creator does, and exceptions that a debugger would print.
        if (Locked.ContainsKey(path) || new FileInfo(path) is not { Exists: true, Length: > 0 })
            return null;

        try
        {
            using SafeFileHandle handle = Open(path);
            byte[] content = new byte[IdentityOf(path).Length + 1];
            return IsLocked(path) ? content[..RandomAccess.Read(handle, content, 0)] : null;
        }
        catch (Exception e) when (LivenessFolder.IsFileError(e))
        {
            return null;
        }
    }

    public override void Dispose()
    {
        if (!Locked.TryGetValue(_path, out SafeFileHandle? handle))
            return;

        try
        {
            RandomAccess.SetLength(handle, 0);
            Close();
            File.Delete(_path);
        }
        catch (Exception e) when (LivenessFolder.IsFileError(e))
        {
            // The file is either still locked or empty, so it proves nothing.
        }
    }

    internal override void Close()
    {
        if (Locked.TryRemove(_path, out SafeFileHandle? handle))
            handle.Dispose();
    }

    private static byte[] IdentityOf(string path) => [.. BitConverter.GetBytes(MachineBoot.Id), .. Encoding.UTF8.GetBytes(path)];

    private static SafeFileHandle Open(string path) => File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.None);

    private static bool IsLocked(string path)
    {
        try
        {
            Open(path).Dispose();
            return false;
        }
        catch (IOException e) when (e.HResult == LockConflict)
        {
            return true;
        }
    }
}
