using System.Diagnostics;
using System.Globalization;
using Coordinator.Installation.Postgres;
using Npgsql;

namespace Coordinator.Benchmarks.Locks;

/// <summary>
/// A typical application database, which is a PostgreSQL server with an asynchronous standby behind one address. It can
/// simulate a crash and a failover. Disposing it deletes the data.
/// </summary>
internal sealed class PostgresPrimaryStandbyPair : IAsyncDisposable
{
    private const string User = "shop";
    private const string Name = "shop";

    private readonly int _port = ServerProcess.FreePort();
    private readonly string _folder;
    private readonly PostgresOsAccount _account;
    private readonly PostgresBinaries _programs;
    private string _primary;

    private PostgresPrimaryStandbyPair(string folder, PostgresOsAccount account, PostgresBinaries programs)
    {
        (_folder, _account, _programs) = (folder, account, programs);
        _primary = Path.Combine(folder, "first");
    }

    public string Folder => _folder;

    public string LogFile => Path.Combine(_primary, "server.log");

    /// <summary>The process ID of the primary server.</summary>
    public int Pid => int.Parse(File.ReadLines(Path.Combine(_primary, "postmaster.pid")).First(), CultureInfo.InvariantCulture);

    public string ConnectionString => ConnectionTo(_port, Name);

    public static async Task<PostgresPrimaryStandbyPair> StartAsync(CancellationToken cancellationToken)
    {
        PostgresPrimaryStandbyPair made = new(
            SiloUnderTest.CreateFolder(), await PostgresOsAccount.ChooseAsync("postgres", cancellationToken),
            await InstalledPostgresFinder.OfThisMachine(null).FindAsync(dataMajor: null, cancellationToken));
        try
        {
            await made._account.CreateFolderAsync(made._primary, cancellationToken);
            await made.RunAsync(made._programs.Initdb, "-D", made._primary, "-U", User, "-A", "trust", "-E", "UTF8", "--locale=C");
            await made.StartAsync(made._primary, made._port);
            await ExecuteAsync(ConnectionToDefault(made._port), $"CREATE DATABASE {Name}");
            return made;
        }
        catch
        {
            await made.DisposeAsync();
            throw;
        }
    }

    /// <summary>Simulates a crash and restart, which drops all sessions abruptly.</summary>
    public async Task RestartAsync()
    {
        await StopAsync(_primary);
        await StartAsync(_primary, _port);
    }

    /// <summary>
    /// Creates a standby that has the current data but receives no later writes. Returns a function that fails over to
    /// it.
    /// </summary>
    public async Task<Func<Task>> CreateLaggingStandbyAsync(CancellationToken cancellationToken)
    {
        string standby = Path.Combine(_folder, $"standby{Guid.NewGuid():N}");
        int port = ServerProcess.FreePort();
        await _account.CreateFolderAsync(standby, cancellationToken);
        await RunAsync(
            PostgresBinaries.PathOf(_programs.Folder, "pg_basebackup"), "-D", standby, "-d", $"host=127.0.0.1 port={_port} user={User}", "-R", "-X", "stream",
            "--checkpoint=fast");
        // Stop replication from this point.
        await File.AppendAllTextAsync(Path.Combine(standby, "postgresql.auto.conf"), "primary_conninfo = ''\n", cancellationToken);
        await StartAsync(standby, port);
        return async () =>
        {
            await StopAsync(_primary);
            await ExecuteAsync(ConnectionToDefault(port), "SELECT pg_promote()");
            await StopAsync(standby);
            _primary = standby;
            await StartAsync(standby, _port);
        };
    }

    /// <summary>Returns the number of client connections, excluding the one that counts them.</summary>
    public async Task<int> CountConnectionsAsync()
    {
        await using NpgsqlConnection connection = new(ConnectionString + ";Pooling=false;Application Name=counts");
        await connection.OpenAsync();
        await using NpgsqlCommand count = new(
            "SELECT count(*)::int FROM pg_stat_activity WHERE backend_type = 'client backend' AND application_name <> 'counts'", connection);
        return (int)(await count.ExecuteScalarAsync())!;
    }

    /// <summary>Creates another database with a unique name, and returns its connection string.</summary>
    public async Task<string> CreateDatabaseAsync(string prefix)
    {
        string name = $"{prefix}_{Guid.NewGuid():N}";
        await ExecuteAsync(ConnectionToDefault(_port), $"CREATE DATABASE {name}");
        return ConnectionTo(_port, name);
    }

    public async ValueTask DisposeAsync()
    {
        if (File.Exists(Path.Combine(_primary, "postmaster.pid")))
            await StopAsync(_primary);
        Directory.Delete(_folder, recursive: true);
    }

    private static string ConnectionTo(int port, string database) => $"Host=127.0.0.1;Port={port};Username={User};Database={database}";

    private static string ConnectionToDefault(int port) => ConnectionTo(port, "postgres") + ";Pooling=false";

    private static async Task ExecuteAsync(string connectionString, string sql)
    {
        await using NpgsqlConnection connection = new(connectionString);
        await connection.OpenAsync();
        await using NpgsqlCommand command = new(sql, connection);
        await command.ExecuteNonQueryAsync();
    }

    private Task StartAsync(string folder, int port) => RunAsync(
        _programs.PgCtl, leavesServer: true, "start", "-w", "-D", folder, "-l", Path.Combine(folder, "server.log"),
        "-o", $"-p {port} -c listen_addresses=127.0.0.1 -c unix_socket_directories= -c max_connections=300");

    private Task StopAsync(string folder) => RunAsync(_programs.PgCtl, "stop", "-w", "-m", "immediate", "-D", folder);

    private Task RunAsync(string program, params string[] arguments) => RunAsync(program, leavesServer: false, arguments);

    private async Task RunAsync(string program, bool leavesServer, params string[] arguments)
    {
        ProcessStartInfo start = _account.Command(program, arguments, "/");
        ChildProcessResult result = await ChildProcessRunner.RunAsync(start, CancellationToken.None, leavesServer);
        if (result.ExitCode != 0)
            throw new InvalidOperationException($"{Path.GetFileName(program)} {string.Join(' ', arguments)}: {result.Output}");
    }
}
