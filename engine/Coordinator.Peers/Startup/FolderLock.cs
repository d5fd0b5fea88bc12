using System.Globalization;

namespace Coordinator.Installation;

/// <summary>
/// The exclusive use of a folder by one process, held by the kernel: it lets go when the process dies, however it dies.
/// Who holds it stands in a second file, for the one who is refused (a locked file cannot be read on Windows).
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

    /// <summary>By whomever, now or earlier.</summary>
    public static bool WasTaken(string folder) => File.Exists(Path.Combine(folder, LockName));

    /// <summary>Stays as long as the folder does. A copy has another one.</summary>
    public static string MarkOf(string folder) => FileBirth.MarkOf(Path.Combine(folder, LockName));

    /// <summary>Whether a process on this machine has the folder with that mark now.</summary>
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

    /// <exception cref="StartupException">Another process has it, or the folder cannot be used.</exception>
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
                $"The data folder {folder} is in use by another silo{DescribeHolder(holderPath)}. "
                + "Stop that silo, or give this one a folder of its own with --data (option Coordinator:DataFolder).",
                e);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            held?.Dispose();
            throw new StartupException(ExitCode.Failed, $"The data folder {folder} cannot be written: {e.Message}", e);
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
