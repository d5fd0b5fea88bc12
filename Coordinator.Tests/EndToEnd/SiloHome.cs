using Coordinator.Installation.Postgres;
using Npgsql;
using PostgresPrograms = Coordinator.Tests.Postgres.PostgresPrograms;

namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// A temporary folder and a dedicated port for servers that are started one after another. Disposing it removes their
/// leftover processes and folders.
/// </summary>
internal sealed class SiloHome : IDisposable
{
    /// <summary>Creates the folder and reserves a port.</summary>
    /// <param name="mode">
    /// The permissions of the parent of the data directory. By default, all users can enter it.
    /// </param>
    public SiloHome(UnixFileMode mode = (UnixFileMode)0b111_101_101)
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

    /// <summary>Returns the running postmaster of this home, or <see langword="null"/> if none is running.</summary>
    public Postmaster? FindPostmaster() => Postmaster.Find(ClusterFolder);

    /// <summary>Opens a connection to the private PostgreSQL in the same way as the server does.</summary>
    public async Task<NpgsqlConnection> ConnectAsync()
    {
        NpgsqlConnection connection = new(await ConnectionStringAsync(ServerAddress.Database) + ";Pooling=false");
        await connection.OpenAsync();
        return connection;
    }

    public async Task<string> ConnectionStringAsync(string database)
    {
        string password = await File.ReadAllTextAsync(Path.Combine(DataFolder, "postgres.password"));
        using Postmaster postmaster = FindPostmaster() ?? throw new InvalidOperationException("No postmaster runs.");
        return ServerAddress.Of(postmaster.File).ConnectionString(database, password);
    }

    public string ReadPostgresLog() => string.Concat(
        Directory.EnumerateFiles(Path.Combine(ClusterHome, "log")).Order().Select(File.ReadAllText));

    public void Dispose()
    {
        string elsewhere = Path.GetDirectoryName(ClusterHome)!;
        string[] folders = elsewhere == DataFolder ? [Folder] : [Folder, elsewhere];
        foreach (string folder in folders)
        {
            foreach (string pidFile in Directory.EnumerateFiles(folder, PostmasterFile.Name, SearchOption.AllDirectories))
            {
                StopServerOf(Path.GetDirectoryName(pidFile)!);
            }

            Directory.Delete(folder, recursive: true);
        }
    }

    private static void StopServerOf(string clusterFolder)
    {
        using Postmaster? leftOver = Postmaster.Find(clusterFolder);
        PostmasterFile? file = PostmasterFile.Read(clusterFolder);
        if (leftOver is not null)
        {
            // An immediate shutdown, unlike a kill, releases all shared memory. A test may have paused the server.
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
