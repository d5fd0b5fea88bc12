using System.Diagnostics;
using System.Security.Cryptography;
using Coordinator.Installation.Postgres;
using Npgsql;

namespace Coordinator.Tests.Postgres;

/// <summary>
/// A private PostgreSQL server for the tests of one class. The server listens on a Unix socket and has fsync enabled.
/// </summary>
/// <remarks>
/// The tests of a class run sequentially, so each test can stop, kill or restart the server. A stopped server is
/// restarted for the next test. This class is not thread-safe.
/// </remarks>
public sealed class PostgresServer : IAsyncLifetime
{
    private const string UserName = "coordinator_tests";
    private const int PageBytes = 8192;
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(5);

    private static readonly string Password = RandomNumberGenerator.GetHexString(32);

    /// <summary>
    /// The output of <c>initdb</c>, shared by all servers because <c>initdb</c> takes longer than most tests.
    /// </summary>
    private static readonly Lazy<Task<string>> Template = new(MakeTemplateAsync);

    // Whether this server runs its own initdb instead of copying the shared template directory. Silos distinguish
    // PostgreSQL servers by the system identifier that initdb generates, and all copies of the template have the same
    // identifier.
    private bool _isApart;

    /// <summary>The primary server if this server is a standby; otherwise, null.</summary>
    private PostgresServer? _primary;
    private string _folder = "";
    private Process? _process;
    private PostgresServer? _other;

    // The connection is reused, because opening a connection for each database and each check would take longer than
    // most tests.
    private NpgsqlConnection? _admin;
    private int _databases;

    /// <summary>The folder of the Unix socket.</summary>
    public string SocketFolder => _folder;

    public string SocketPath => Path.Combine(_folder, ".s.PGSQL.5432");

    public string DataFolder => Path.Combine(_folder, "data");

    public async Task InitializeAsync()
    {
        string template = await Template.Value;
        _folder = await CreateFolderAsync();
        if (_primary is not null)
            await CopyAsync(_primary);
        else if (_isApart)
            await CreateAsync(_folder);
        else
            await PostgresPrograms.CopyAsync(Path.Combine(template, "data"), DataFolder);
        await StartAsync();
    }

    public async Task DisposeAsync()
    {
        if (_other is not null)
            await _other.DisposeAsync();
        await (_admin?.DisposeAsync() ?? ValueTask.CompletedTask);
        ImplicitDataSources.DisposeAllOf(_folder);
        await EndAsync("QUIT");
        PostgresPrograms.RemoveSharedMemory(DataFolder);
        Directory.Delete(_folder, recursive: true);
    }

    /// <summary>Returns a second, independent server, which is created on first use.</summary>
    public async Task<PostgresServer> OtherAsync()
    {
        if (_other is null)
        {
            PostgresServer other = new() { _isApart = true };
            await other.InitializeAsync();
            _other = other;
        }
        return _other;
    }

    /// <summary>
    /// Creates a physical standby that replicates this server asynchronously. The caller must dispose it.
    /// </summary>
    public async Task<PostgresServer> MakeStandbyAsync()
    {
        PostgresServer standby = new() { _primary = this };
        await standby.InitializeAsync();
        return standby;
    }

    /// <summary>Stops replication to this standby, so that it misses later writes on the primary.</summary>
    public async Task LagAsync()
    {
        await ExecuteAsync("ALTER SYSTEM SET primary_conninfo = ''");
        await ExecuteAsync("SELECT pg_reload_conf()");
        await using NpgsqlCommand receiving = new("SELECT count(*) FROM pg_stat_wal_receiver", _admin);
        while (await receiving.ExecuteScalarAsync() is not 0L)
            await Task.Delay(20);
    }

    /// <summary>Promotes this standby, so that it accepts writes based on the data that it has received.</summary>
    public Task PromoteAsync() => ExecuteAsync("SELECT pg_promote()");

    public string ConnectionString(string database, string? host = null, int port = 5432) =>
        new NpgsqlConnectionStringBuilder
        {
            Host = host ?? SocketFolder,
            Port = port,
            Database = database,
            Username = UserName,
            Password = Password,
        }.ConnectionString;

    /// <summary>Creates an empty database. Starts the server if a test left it stopped.</summary>
    public async Task<string> CreateDatabaseAsync()
    {
        string name = $"test{++_databases}";
        await ExecuteAsync($"CREATE DATABASE {name}");
        if (ChangedNpgsqlDefaults.ModeOfRun is not null)
            await ChangedNpgsqlDefaults.ApplyToDatabaseAsync(this, name);
        return name;
    }

    /// <summary>
    /// Drops a database and ends its sessions. Otherwise, PostgreSQL would sync every file of the leftover database
    /// each time the server restarts after being killed.
    /// </summary>
    public Task DropDatabaseAsync(string name) => ExecuteAsync($"DROP DATABASE {name} WITH (FORCE)");

    /// <summary>Opens a direct connection that bypasses the code under test.</summary>
    public async Task<NpgsqlConnection> ConnectAsync(string database)
    {
        // Skip type loading, which would run once per database. The timeouts are long because creating a database waits
        // for the disk.
        var connection = new NpgsqlConnection(
            ConnectionString(database)
            + ";Pooling=false;Server Compatibility Mode=NoTypeLoading;Timeout=120;Command Timeout=600");
        await connection.OpenAsync();
        return connection;
    }

    /// <summary>Starts the server if it is not running.</summary>
    public async Task StartAsync(params string[] settings)
    {
        long started = Stopwatch.GetTimestamp();
        while (_process is null or { HasExited: true } || !await IsRespondingAsync())
        {
            if (Stopwatch.GetElapsedTime(started) > WaitTimeout)
            {
                throw new TimeoutException($"PostgreSQL in {_folder} does not start.");
            }

            // Launch the server again if it has exited. After a server is killed, each new server process exits
            // immediately as long as the old backend processes are still running.
            if (_process is null or { HasExited: true })
            {
                await LaunchAsync(settings);
            }

            await Task.Delay(20);
        }
    }

    /// <summary>Stops the server gracefully and ends all sessions.</summary>
    public Task StopAsync() => EndAsync("INT");

    public Task KillAsync() => EndAsync("KILL");

    /// <summary>
    /// Flips one bit on disk in the first row of a table page. Restarts the server, which ends all sessions and forces
    /// the page to be read again.
    /// </summary>
    public async Task DamageAsync(string database, string table, int page)
    {
        string file;
        await using (NpgsqlConnection connection = await ConnectAsync(database))
        await using (var command = new NpgsqlCommand("SELECT pg_relation_filepath($1::regclass)", connection))
        {
            command.Parameters.Add(new() { Value = table });
            file = (string)(await command.ExecuteScalarAsync())!;
        }
        await StopAsync();
        await using (FileStream stream = File.Open(Path.Combine(DataFolder, file), FileMode.Open))
        {
            // Rows fill a page from its end.
            stream.Position = ((page + 1) * PageBytes) - 1;
            int last = stream.ReadByte();
            stream.Position--;
            stream.WriteByte((byte)(last ^ 1));
        }
        await StartAsync();
    }

    /// <summary>The libpq connection string of a database.</summary>
    public string ConnectionInfo(string database) => $"host={SocketFolder} port=5432 user={UserName} password={Password} dbname={database}";

    /// <summary>Runs <c>pg_dump</c>.</summary>
    /// <returns>The path of the archive, which is deleted together with the server.</returns>
    public async Task<string> DumpAsync(string database, params string[] options)
    {
        string archive = Path.Combine(_folder, $"{Guid.NewGuid():N}.dump");
        await PostgresPrograms.RunAsync("pg_dump", ["--format=custom", "--file", archive, "--dbname", ConnectionInfo(database), .. options]);
        return archive;
    }

    /// <summary>Runs <c>pg_restore</c>.</summary>
    public Task RestoreAsync(string database, string archive, params string[] options) =>
        PostgresPrograms.RunAsync("pg_restore", ["--exit-on-error", "--dbname", ConnectionInfo(database), .. options, archive]);

    /// <summary>Restarts the server, and copies its files for <see cref="RestoreDiskAsync"/> in between.</summary>
    public async Task BackUpDiskAsync()
    {
        await StopAsync();
        if (Directory.Exists(DataFolder + ".backup"))
            Directory.Delete(DataFolder + ".backup", recursive: true);
        await PostgresPrograms.CopyAsync(DataFolder, DataFolder + ".backup");
        await StartAsync();
    }

    /// <summary>Replaces the server's files with the last backup.</summary>
    public async Task RestoreDiskAsync(bool startsNewTimeline, bool keepsBackup = false)
    {
        await StopAsync();
        Directory.Delete(DataFolder, recursive: true);
        if (keepsBackup)
            await PostgresPrograms.CopyAsync(DataFolder + ".backup", DataFolder);
        else
            Directory.Move(DataFolder + ".backup", DataFolder);
        await (startsNewTimeline ? StartNewTimelineAsync() : StartAsync());
    }

    /// <summary>Restarts the server as a standby and promotes it, which looks like a lossless switchover.</summary>
    public async Task StartNewTimelineAsync()
    {
        await StopAsync();
        await File.WriteAllTextAsync(Path.Combine(DataFolder, "standby.signal"), "");
        await PromoteAsync();
    }

    /// <summary>Moves all databases to a new cluster of the same version with <c>pg_upgrade</c>.</summary>
    public async Task UpgradeAsync()
    {
        await StopAsync();
        string old = Path.Combine(_folder, "old"), programs = PostgresPrograms.Folder;
        Directory.Move(DataFolder, old);
        await CreateAsync(_folder);
        ProcessStartInfo upgrade = PostgresPrograms.StartInfo(
            "pg_upgrade", "--link", "-U", UserName, "-b", programs, "-B", programs, "-d", old, "-D", DataFolder);
        // pg_upgrade creates its sockets and scripts in the working directory.
        upgrade.WorkingDirectory = _folder;
        upgrade.Environment["PGPASSWORD"] = Password;
        await ChildProcessRunner.ReadOutputAsync(upgrade, CancellationToken.None);
        Directory.Delete(old, recursive: true);
        await StartAsync();
    }

    /// <summary>
    /// Freezes all rows, and then advances the transaction ID counter until every stored transaction ID appears to be
    /// in the future.
    /// </summary>
    public async Task WrapTransactionIdsAsync()
    {
        await PostgresPrograms.RunAsync("vacuumdb", "--all", "--freeze", "--maintenance-db", ConnectionInfo("postgres"));
        await StopAsync();
        await PostgresPrograms.RunAsync("pg_resetwal", "-e", "1", "-x", "0xC0000000", "-u", "0xC0000000", DataFolder);
        await StartAsync();
    }

    public static void Signal(int processId, string signal) => PostgresPrograms.Signal(processId, signal);

    private async Task CopyAsync(PostgresServer primary)
    {
        // Copying the files is sufficient when the server is stopped.
        await primary.StopAsync();
        await PostgresPrograms.CopyAsync(primary.DataFolder, DataFolder);
        await File.AppendAllTextAsync(
            Path.Combine(DataFolder, "postgresql.auto.conf"), $"primary_conninfo = 'host={primary.SocketFolder} user={UserName} password={Password}'\n");
        await File.WriteAllTextAsync(Path.Combine(DataFolder, "standby.signal"), "");
        await primary.StartAsync();
    }

    /// <summary>Runs <c>ALTER SYSTEM</c>, and waits until all sessions have been signaled to apply it.</summary>
    public async Task ReconfigureAsync(string change)
    {
        await ExecuteAsync($"ALTER SYSTEM {change}");
        await ExecuteAsync("SELECT pg_reload_conf()");
        await (await ConnectAsync("postgres")).DisposeAsync();
    }

    /// <summary>Runs a statement in the maintenance database.</summary>
    public async Task ExecuteAsync(string sql)
    {
        await StartAsync();
        await using var command = new NpgsqlCommand(sql, _admin);
        await command.ExecuteNonQueryAsync();
    }

    private async Task LaunchAsync(string[] settings)
    {
        string[] arguments =
            ["-k", _folder, "-c", "listen_addresses=", "-c", "logging_collector=on", .. settings.SelectMany(setting => new[] { "-c", setting })];
        _process?.Dispose();
        if (OperatingSystem.IsWindows())
        {
            // PostgreSQL rejects administrator rights, and only pg_ctl drops them.
            string options = string.Join(' ', arguments.Select(word => $"\"{word}\""));
            await ChildProcessRunner.RunAsync(
                PostgresPrograms.StartInfo("pg_ctl", "start", "-D", DataFolder, "-o", options), CancellationToken.None, leavesServer: true);
            using Postmaster? started = Postmaster.Find(DataFolder);
            _process = started is null ? null : Process.GetProcessById(started.Pid);
            return;
        }

        // Keep shared memory segments as files in the data directory, so that a killed server leaves nothing in
        // /dev/shm.
        _process = Process.Start(PostgresPrograms.StartInfo("postgres", ["-D", DataFolder, "-c", "dynamic_shared_memory_type=mmap", .. arguments]))!;
        _process.ErrorDataReceived += (_, _) => { };
        _process.OutputDataReceived += (_, _) => { };
        _process.BeginErrorReadLine();
        _process.BeginOutputReadLine();
    }

    private async Task EndAsync(string signal)
    {
        if (_process is { HasExited: false } running)
        {
            Signal(running.Id, signal);
            // A test may have paused the server.
            if (signal == "QUIT")
                Signal(running.Id, "CONT");
            await running.WaitForExitAsync();
        }
    }

    private async Task<bool> IsRespondingAsync()
    {
        try
        {
            _admin ??= await ConnectAsync("postgres");
            await using var command = new NpgsqlCommand("SELECT 1", _admin) { CommandTimeout = 5 };
            await command.ExecuteNonQueryAsync();
            return true;
        }
        // InvalidOperationException means that the connection was closed when the server stopped.
        catch (Exception e) when (e is NpgsqlException or InvalidOperationException)
        {
            await (_admin?.DisposeAsync() ?? ValueTask.CompletedTask);
            _admin = null;
            return false;
        }
    }

    private static async Task<string> MakeTemplateAsync()
    {
        string folder = await CreateFolderAsync();
        await CreateAsync(folder);
        return folder;
    }

    private static async Task CreateAsync(string folder)
    {
        string passwordFile = Path.Combine(folder, "password");
        await File.WriteAllTextAsync(passwordFile, Password);
        if (!OperatingSystem.IsWindows())
        {
            File.SetUnixFileMode(passwordFile, UnixFileMode.UserRead | UnixFileMode.OtherRead);
        }

        await PostgresPrograms.RunAsync(
            "initdb",
            "-D", Path.Combine(folder, "data"), "-U", UserName, "-A", "scram-sha-256", $"--pwfile={passwordFile}", "-E", "UTF8",
            "--locale=C", "--no-sync", "--data-checksums");
        File.Delete(passwordFile);
    }

    private static Task<string> CreateFolderAsync() =>
        PostgresPrograms.CreateFolderAsync(TestRun.DatabaseDirectory, RandomNumberGenerator.GetHexString(8));
}
