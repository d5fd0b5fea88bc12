using System.Diagnostics;
using Coordinator.Grains;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// A running postmaster, verified to be the one of its data folder: a pid alone could be a stranger's by now. Holds as
/// long as <see cref="IsAlive"/>: a process id that is given out again is noticed.
/// </summary>
internal sealed class Postmaster : IDisposable
{
    private readonly Process _process;
    private readonly string? _linuxStartTicks;

    private Postmaster(PostmasterFile file, Process process, string? linuxStartTicks)
    {
        File = file;
        _process = process;
        _linuxStartTicks = linuxStartTicks;
    }

    public PostmasterFile File { get; }

    public int Pid => File.Pid;

    public bool IsAlive => OperatingSystem.IsLinux()
        ? _linuxStartTicks == LinuxProcess.StartOf(Pid)
        : !_process.HasExited;

    /// <summary>The live postmaster of <paramref name="clusterFolder"/>; null if none is found.</summary>
    public static Postmaster? Find(string clusterFolder)
    {
        if (PostmasterFile.Read(clusterFolder) is not { } file || OpenProcess(file.Pid) is not { } process)
        {
            return null;
        }

        string? startTicks = OperatingSystem.IsLinux() ? LinuxProcess.StartOf(file.Pid) : null;
        bool isAlive = startTicks is not null || !OperatingSystem.IsLinux();
        if (isAlive && Wrote(process, file, clusterFolder) == true)
        {
            return new Postmaster(file, process, startTicks);
        }

        process.Dispose();
        return null;
    }

    /// <summary>Who has the process id that the pid file of a cluster names, where <see cref="Find"/> finds no postmaster.</summary>
    public static PidHolder HolderOf(PostmasterFile file, string clusterFolder)
    {
        using Process? process = OpenProcess(file.Pid);
        bool isZombie = OperatingSystem.IsLinux() && LinuxProcess.StartOf(file.Pid) is null;
        return process is null ? PidHolder.Nobody
            : isZombie || Wrote(process, file, clusterFolder) == false ? PidHolder.Stranger
            : PidHolder.Unknown;
    }

    /// <summary>The postmaster and its backends, at once. Safe for the data as a power cut is: they are recovered at the next start.</summary>
    public void Kill()
    {
        if (IsAlive)
        {
            _process.Kill(entireProcessTree: true);
        }
    }

    public void Dispose() => _process.Dispose();

    private static Process? OpenProcess(int pid)
    {
        try
        {
            return Process.GetProcessById(pid);
        }
        catch (ArgumentException)
        {
            return null;
        }
    }

    /// <summary>Whether a live process is the postmaster that wrote the file; null if that cannot be seen.</summary>
    private static bool? Wrote(Process process, PostmasterFile file, string clusterFolder) =>
        OperatingSystem.IsLinux() ? WorksIn(clusterFolder, file) : StartedWith(process, file);

    /// <summary>
    /// A copy of the folder has the same pid file, whose server is the original's. Root cannot look into another user's
    /// process without CAP_SYS_PTRACE, which containers lack; its name and its command line it can read.
    /// </summary>
    private static bool? WorksIn(string clusterFolder, PostmasterFile file)
    {
        string process = $"/proc/{file.Pid}";
        if (ReadProc($"{process}/comm") is { } name && !name.StartsWith("postgres", StringComparison.Ordinal))
        {
            return false;
        }

        // A postmaster works in its data folder.
        if (Directory.Exists($"{process}/cwd"))
        {
            return IsSameFolder($"{process}/cwd", clusterFolder);
        }

        if (Directory.Exists(file.DataFolder) && !IsSameFolder(file.DataFolder, clusterFolder))
        {
            return false;
        }

        return ReadProc($"{process}/cmdline") is { } commandLine ? IsNamedIn(commandLine, file) : null;
    }

    /// <summary>
    /// The socket's folder, which no other server has, stands in the postmaster's command line and in no backend's, unless
    /// an operator has started it by hand.
    /// </summary>
    internal static bool? IsNamedIn(string commandLine, PostmasterFile file)
    {
        bool isEnding = commandLine.Length == 0;
        bool isBackend = commandLine.StartsWith("postgres: ", StringComparison.Ordinal);
        return isEnding || isBackend ? false
            : file.SocketFolder.Length > 0 && commandLine.Contains(file.SocketFolder, StringComparison.Ordinal) ? true
            : commandLine.Contains(ServerAddress.SocketFolderPrefix, StringComparison.Ordinal) ? false
            : null;
    }

    private static bool IsSameFolder(string one, string other)
    {
        using Process test = Process.Start("test", [one, "-ef", other]);
        test.WaitForExit();
        return test.ExitCode == 0;
    }

    private static bool? StartedWith(Process process, PostmasterFile file)
    {
        try
        {
            TimeSpan apart = process.StartTime.ToUniversalTime() - file.StartedAt.UtcDateTime;
            return process.ProcessName.StartsWith("postgres", StringComparison.Ordinal)
                && apart.Duration() < TimeSpan.FromSeconds(10);
        }
        catch (InvalidOperationException)
        {
            return false; // Gone.
        }
        catch (System.ComponentModel.Win32Exception)
        {
            return null; // Another user's.
        }
    }

    private static string? ReadProc(string path)
    {
        try
        {
            return System.IO.File.ReadAllText(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }
}

/// <summary>Who has a process id.</summary>
internal enum PidHolder
{
    Nobody,

    /// <summary>Certainly not the postmaster in question.</summary>
    Stranger,

    /// <summary>A postgres, or something of which nothing can be seen: it may be that postmaster.</summary>
    Unknown,
}
