using System.Globalization;

namespace Coordinator.Peers.Startup;

/// <summary>
/// Gives one process exclusive use of a folder. The kernel releases the lock when the process exits for any reason. The
/// holder's process ID is written to a second file for error messages, because a locked file cannot be read on Windows.
/// </summary>
internal sealed class FolderLock : IDisposable
{
    public const string LockName = "silo.lock";
    private const string HolderName = "silo.pid";
    private readonly FileStream _lock;
    private readonly string _holderPath;

    private FolderLock(FileStream @lock, string holderPath)
    {
        _lock = @lock;
        _holderPath = holderPath;
    }

    /// <summary>Returns whether any process has ever locked the folder.</summary>
    public static bool WasTaken(string folder) => File.Exists(Path.Combine(folder, LockName));

    /// <summary>
    /// Returns a string that identifies the folder for its lifetime. A copy of the folder has a different identifier.
    /// </summary>
    public static string MarkOf(string folder) => FileIdentityReader.MarkOf(Path.Combine(folder, LockName));

    /// <summary>
    /// Returns whether the folder has the given identifier from <see cref="MarkOf"/> and is currently locked by a
    /// process on this machine.
    /// </summary>
    public static bool IsHeld(string folder, string mark)
    {
        if (!WasTaken(folder) || MarkOf(folder) != mark)
            return false;

        try
        {
            using FileStream? free = FileLock.TryShare(Path.Combine(folder, LockName));
            return free is null;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }

    /// <summary>Locks the folder.</summary>
    /// <exception cref="StartupException">
    /// Another process has locked the folder, or the folder is not writable.
    /// </exception>
    public static FolderLock Take(string folder)
    {
        string holderPath = Path.Combine(folder, HolderName);
        FileStream? held = null;
        try
        {
            held = new FileStream(Path.Combine(folder, LockName), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
            File.WriteAllText(holderPath, Environment.ProcessId.ToString(CultureInfo.InvariantCulture));
            return new FolderLock(held, holderPath);
        }
        catch (IOException e) when (held is null && FileLock.IsHeld(e))
        {
            throw new StartupException(
                ExitCode.DataFolderInUse,
                $"The data folder {folder} is in use by another server{DescribeHolder(holderPath)}. "
                + $"Stop that server, or give this one its own folder with --data (option Coordinator:DataFolder).",
                e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            held?.Dispose();
            throw new StartupException(ExitCode.Failed, $"The data folder {folder} is not writable: {e.Message}", e);
        }
    }

    public void Dispose()
    {
        File.Delete(_holderPath);
        _lock.Dispose();
    }

    private static string DescribeHolder(string holderPath)
    {
        try
        {
            return $" (pid {File.ReadAllText(holderPath)})";
        }
        catch (IOException)
        {
            return "";
        }
    }
}
