using System.Diagnostics;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// Locates and runs the PostgreSQL executables. PostgreSQL cannot run as root, so the executables run as another user
/// if the current user is root.
/// </summary>
internal static class PostgresPrograms
{
    private const string User = "postgres";

    private static readonly string[] UsualFolders =
        ["/usr/lib/postgresql", "/usr/local", "/opt/homebrew/opt", "/usr/pgsql"];

    public static string Folder { get; } = FindFolder();

    /// <summary>
    /// The directory that contains all executables of the PostgreSQL installation. In contrast, <see cref="Folder"/>
    /// might contain only links to some of the executables.
    /// </summary>
    public static string InstallationFolder { get; } =
        Path.GetDirectoryName(File.ResolveLinkTarget(Path.Combine(Folder, "postgres"), returnFinalTarget: true)?.FullName) ?? Folder;

    private static bool IsRoot => Environment.IsPrivilegedProcess;

    public static ProcessStartInfo StartInfo(string program, params string[] arguments)
    {
        // setpriv replaces itself with the program, so the process ID is that of the program.
        string[] line = IsRoot
            ? ["setpriv", $"--reuid={User}", $"--regid={User}", "--init-groups", "--", program, .. arguments]
            : [program, .. arguments];
        return new ProcessStartInfo(line[0], line[1..])
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            RedirectStandardInput = true,
            WorkingDirectory = "/",
        };
    }

    public static async Task RunAsync(string program, params string[] arguments)
    {
        using Process process = Process.Start(StartInfo(program, arguments))!;
        Task<string> output = process.StandardOutput.ReadToEndAsync();
        string error = await process.StandardError.ReadToEndAsync();
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
        {
            throw new InvalidOperationException($"{program} exited with code {process.ExitCode}: {await output}{error}");
        }
    }

    /// <summary>Creates a folder that is owned by and accessible to the user that runs the programs.</summary>
    public static async Task<string> CreateFolderAsync(string parent, string name)
    {
        string folder = Directory.CreateDirectory(Path.Combine(parent, name)).FullName;
        if (IsRoot && !OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(parent, (UnixFileMode)0b111_101_101);
            using Process chown = Process.Start("chown", [$"{User}:", folder]);
            await chown.WaitForExitAsync();
        }

        await RunAsync("test", "-w", folder);
        return folder;
    }

    public static void Signal(int processId, string signal)
    {
        using Process kill = Process.Start("kill", [$"-{signal}", $"{processId}"]);
        kill.WaitForExit();
    }

    /// <summary>
    /// Removes the System V shared memory segment that a killed server leaves behind. Line 7 of <c>postmaster.pid</c>
    /// identifies the segment.
    /// </summary>
    public static void RemoveSharedMemory(string dataFolder)
    {
        string pidFile = Path.Combine(dataFolder, "postmaster.pid");
        if (!File.Exists(pidFile) || File.ReadLines(pidFile).ElementAtOrDefault(6)?.Split(' ', StringSplitOptions.RemoveEmptyEntries) is not [var key, _])
            return;
        // Remove the shared memory segment by its key, which is the inode of the data directory. The segment ID is not
        // safe to use, because another program might have reused that ID.
        using Process remove = Process.Start(new ProcessStartInfo("ipcrm", ["-M", key]) { RedirectStandardError = true })!;
        remove.WaitForExit();
    }

    private static string FindFolder()
    {
        IEnumerable<string> path = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator);
        IEnumerable<string> usual =
            UsualFolders
                .Where(Directory.Exists)
                .SelectMany(root => Directory.GetDirectories(root).Append(root))
                .OrderDescending(StringComparer.Ordinal)
                .Select(folder => Path.Combine(folder, "bin"));
        return path.Concat(usual).FirstOrDefault(folder =>
                File.Exists(Path.Combine(folder, "initdb")) && File.Exists(Path.Combine(folder, "postgres")))
            ?? throw new InvalidOperationException(
                "These tests require the PostgreSQL programs initdb and postgres on the PATH or in a standard installation folder.");
    }
}
