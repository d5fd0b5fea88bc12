using Coordinator.Installation.Postgres;
using Npgsql;
using PostgresPrograms = Coordinator.Tests.Postgres.PostgresPrograms;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// The temporary folder and port of a test server. They outlive the server process, so that the server can be
/// restarted. Disposing this object stops leftover processes and deletes the folders.
/// </summary>
internal sealed class TestSiloFolder : IDisposable
{
    /// <summary>Creates the folder and reserves a port.</summary>
    /// <param name="mode">
    /// The permissions of the parent of the data directory. By default, all users can enter it.
    /// </param>
    public TestSiloFolder(UnixFileMode mode = (UnixFileMode)0b111_101_101)
    {
        Folder = Directory.CreateTempSubdirectory("silo-test-").FullName;
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(Folder, mode);
        }

        Port = FreePort.Find();
    }

    public string Folder { get; }

    public int Port { get; }

    public string DataFolder => Path.Combine(Folder, "data");

    public Uri Address => new($"http://127.0.0.1:{Port}");

    /// <summary>
    /// The folder of the private PostgreSQL, which is in the data directory unless the <c>postgres.location</c> file
    /// points elsewhere.
    /// </summary>
    public string ClusterHome
    {
        get
        {
            string note = Path.Combine(DataFolder, "postgres.location");
            return Path.Combine(File.Exists(note) ? File.ReadAllText(note).Trim() : DataFolder, "postgres");
        }
    }

    public string ClusterFolder => Path.Combine(ClusterHome, "cluster");

    /// <summary>
    /// Returns the postmaster process of this server's private PostgreSQL, or <see langword="null"/> if none is
    /// running.
    /// </summary>
    public Postmaster? FindPostmaster() => Postmaster.Find(ClusterFolder);

    /// <summary>Opens a connection to the private PostgreSQL in the same way as the server does.</summary>
    public async Task<NpgsqlConnection> ConnectAsync()
    {
        NpgsqlConnection connection = new(await ConnectionStringAsync(PostgresAddress.Database) + ";Pooling=false");
        await connection.OpenAsync();
        return connection;
    }

    public async Task<string> ConnectionStringAsync(string database)
    {
        string password = await File.ReadAllTextAsync(Path.Combine(DataFolder, "postgres.password"));
        using Postmaster postmaster = FindPostmaster() ?? throw new InvalidOperationException("No postmaster runs.");
        return PostgresAddress.Of(postmaster.File).ConnectionString(database, password);
    }

    public string ReadPostgresLog() => string.Concat(
        Directory.EnumerateFiles(Path.Combine(ClusterHome, "log")).Order().Select(File.ReadAllText));

    public void Dispose()
    {
        string elsewhere = Path.GetDirectoryName(ClusterHome)!;
        string[] folders = elsewhere == DataFolder ? [Folder] : [Folder, elsewhere];
        foreach (string folder in folders)
        {
            foreach (string pidFile in Directory.EnumerateFiles(folder, PostmasterPidFile.Name, SearchOption.AllDirectories))
            {
                StopServerOf(Path.GetDirectoryName(pidFile)!);
            }

            Directory.Delete(folder, recursive: true);
        }
    }

    private static void StopServerOf(string clusterFolder)
    {
        using Postmaster? leftOver = Postmaster.Find(clusterFolder);
        PostmasterPidFile? file = PostmasterPidFile.Read(clusterFolder);
        if (leftOver is not null)
        {
            // Request an immediate shutdown, which, unlike a kill, releases all shared memory. Also send SIGCONT,
            // because a test may have paused PostgreSQL.
            PostgresPrograms.Signal(leftOver.Pid, "QUIT");
            PostgresPrograms.Signal(leftOver.Pid, "CONT");
            SpinWait.SpinUntil(() => !leftOver.IsAlive, TimeSpan.FromSeconds(10));
            leftOver.Kill();
        }

        PostgresPrograms.RemoveSharedMemory(clusterFolder);
        if (file is not null && Directory.Exists(file.SocketFolder))
        {
            Directory.Delete(file.SocketFolder, recursive: true);
        }
    }
}
