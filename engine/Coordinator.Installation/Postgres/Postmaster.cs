using System.Diagnostics;
using Coordinator.Peers;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// A running postmaster, which is the main PostgreSQL process. The operating system can reuse the process ID in the pid
/// file. An instance is therefore created only for a process that is verified to belong to the expected cluster folder.
/// <see cref="IsAlive"/> also detects a reused process ID.
/// </summary>
internal sealed class Postmaster : IDisposable
{
    private readonly Process _process;
    private readonly string? _linuxStartTicks;

    private Postmaster(PostmasterPidFile file, Process process, string? linuxStartTicks)
    {
        File = file;
        _process = process;
        _linuxStartTicks = linuxStartTicks;
    }

    public PostmasterPidFile File { get; }

    public int Pid => File.Pid;

    public bool IsAlive => OperatingSystem.IsLinux()
        ? _linuxStartTicks == LinuxProcessInfoReader.StartOf(Pid)
        : !_process.HasExited;

    /// <summary>
    /// Returns the running postmaster of <paramref name="clusterFolder"/>, or <see langword="null"/> if none is found.
    /// </summary>
    public static Postmaster? Find(string clusterFolder)
    {
        if (PostmasterPidFile.Read(clusterFolder) is not { } file || OpenProcess(file.Pid) is not { } process)
        {
            return null;
        }

        string? startTicks = OperatingSystem.IsLinux() ? LinuxProcessInfoReader.StartOf(file.Pid) : null;
        bool isAlive = startTicks is not null || !OperatingSystem.IsLinux();
        if (isAlive && Wrote(process, file, clusterFolder) == true)
        {
            return new Postmaster(file, process, startTicks);
        }

        process.Dispose();
        return null;
    }

    /// <summary>
    /// Determines which kind of process is now using the process ID from the cluster's pid file. Call this method when
    /// <see cref="Find"/> finds no postmaster.
    /// </summary>
    public static PostmasterPidOwner HolderOf(PostmasterPidFile file, string clusterFolder)
    {
        using Process? process = OpenProcess(file.Pid);
        bool isZombie = OperatingSystem.IsLinux() && LinuxProcessInfoReader.StartOf(file.Pid) is null;
        return process is null ? PostmasterPidOwner.Nobody
            : isZombie || Wrote(process, file, clusterFolder) == false ? PostmasterPidOwner.Stranger
            : PostmasterPidOwner.Unknown;
    }

    /// <summary>
    /// Kills the postmaster and its backends immediately. Like a power failure, this loses no committed data, because
    /// the next start runs crash recovery.
    /// </summary>
    public void Kill()
    {
        if (IsAlive)
        {
            _process.KillTree();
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

    /// <summary>
    /// Returns whether a live process is the postmaster that wrote the file, or <see langword="null"/> if this cannot
    /// be determined.
    /// </summary>
    private static bool? Wrote(Process process, PostmasterPidFile file, string clusterFolder) =>
        OperatingSystem.IsLinux() ? WorksIn(clusterFolder, file) : StartedWith(process, file);

    /// <summary>
    /// Returns whether the process in the pid file runs in this cluster folder, or <see langword="null"/> if that
    /// cannot be determined. The check is needed because a copied folder has the same pid file as the original.
    /// Containers lack <c>CAP_SYS_PTRACE</c>. Without that capability, even root can read only the name and command
    /// line of another user's process.
    /// </summary>
    private static bool? WorksIn(string clusterFolder, PostmasterPidFile file)
    {
        string process = $"/proc/{file.Pid}";
        if (ReadProc($"{process}/comm") is { } name && !name.StartsWith("postgres", StringComparison.Ordinal))
        {
            return false;
        }

        // A postmaster's working directory is its data folder.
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
    /// Returns whether a command line belongs to the postmaster that wrote the pid file, or <see langword="null"/> if
    /// that cannot be determined. The postmaster's command line contains its unique socket folder, unless an operator
    /// started the postmaster manually. A backend's command line never contains the socket folder.
    /// </summary>
    internal static bool? IsNamedIn(string commandLine, PostmasterPidFile file)
    {
        bool isEnding = commandLine.Length == 0;
        bool isBackend = commandLine.StartsWith("postgres: ", StringComparison.Ordinal);
        if (isEnding || isBackend)
            return false;
        if (file.SocketFolder.Length > 0 && commandLine.Contains(file.SocketFolder, StringComparison.Ordinal))
            return true;

        bool namesOtherSocketFolder = commandLine.Contains(PostgresAddress.SocketFolderPrefix, StringComparison.Ordinal);
        return namesOtherSocketFolder ? false : null;
    }

    private static bool IsSameFolder(string one, string other)
    {
        // Use the shell's built-in command, because .NET looks for a program in the working directory first.
        using Process test = Process.Start("/bin/sh", ["-c", """test "$1" -ef "$2" """, "sh", one, other]);
        test.WaitForExit();
        return test.ExitCode == 0;
    }

    private static bool? StartedWith(Process process, PostmasterPidFile file)
    {
        try
        {
            // Check the name first. Unlike the start time, it is readable for the processes of other users.
            return process.ProcessName.StartsWith("postgres", StringComparison.Ordinal)
                && (process.StartTime.ToUniversalTime() - file.StartedAt.UtcDateTime).Duration() < TimeSpan.FromSeconds(10);
        }
        catch (InvalidOperationException)
        {
            return false; // The process has exited.
        }
        catch (System.ComponentModel.Win32Exception)
        {
            return null; // The process belongs to another user.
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

/// <summary>Describes which process currently has the process ID that is recorded in <c>postmaster.pid</c>.</summary>
internal enum PostmasterPidOwner
{
    Nobody,

    /// <summary>A process that is definitely not the expected postmaster.</summary>
    Stranger,

    /// <summary>
    /// A <c>postgres</c> process or a process that cannot be inspected, which may be the expected postmaster.
    /// </summary>
    Unknown,
}
