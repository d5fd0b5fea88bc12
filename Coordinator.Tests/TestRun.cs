using System.Diagnostics;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests;

/// <summary>
/// The temporary directories of this test run. The <c>cleanup.sh</c> script outlives the test process. It removes the
/// directories and stops every server that uses them, even if the test run is interrupted or killed.
/// </summary>
internal static class TestRun
{
    private const long MinFreeMemoryBytes = 8L << 30;

    // The folder name is short because the path of a Unix socket is limited to 107 bytes.
    private static readonly string Name = $"ct-{Random.Shared.GetHexString(6, lowercase: true)}";

    // The cleanup script starts deleting when its standard input closes, so this reference keeps the pipe open until
    // the test process exits.
    private static Process? _cleanup;

    /// <summary>
    /// The directory for the data of PostgreSQL servers. It is on an in-memory file system if enough memory is free,
    /// because other tests keep the disk busy.
    /// </summary>
    public static string DatabaseDirectory { get; } = Path.Combine(
        OperatingSystem.IsWindows() ? Path.GetTempPath()
        : Directory.Exists("/dev/shm") && new DriveInfo("/dev/shm").AvailableFreeSpace >= MinFreeMemoryBytes ? "/dev/shm" : "/tmp",
        $"{Name}-postgres");

    /// <summary>
    /// Redirects the temporary files of this process and its children, and starts the cleanup script.
    /// </summary>
    public static void Start()
    {
        if (_cleanup is not null || OperatingSystem.IsWindows())
            return;
        string temporary = Path.Combine("/tmp", Name);
        _cleanup = Process.Start(
            new ProcessStartInfo("bash", [Path.Combine(RepositoryRoot.Path, "Coordinator.Tests", "cleanup.sh"), temporary, DatabaseDirectory])
            {
                RedirectStandardInput = true,
            });
        Directory.CreateDirectory(DatabaseDirectory);
        Directory.CreateDirectory(temporary);
        // Give the folder the same permissions as /tmp, because the postgres user creates its socket directories here.
        File.SetUnixFileMode(temporary, (UnixFileMode)0b1_111_111_111);
        Environment.SetEnvironmentVariable("TMPDIR", temporary);
    }
}
