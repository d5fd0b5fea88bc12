using System.Diagnostics;
using System.Net.Sockets;
using System.Security.Cryptography;
using Npgsql;

namespace Coordinator.Tests.Postgres;

/// <summary>A private PgBouncer in front of a <see cref="PostgresServer"/>. It listens on a Unix socket.</summary>
public sealed class PgBouncer : IAsyncDisposable
{
    /// <summary>
    /// The settings that clear a backend after every transaction. Any dependence on session state then fails at once.
    /// </summary>
    public const string Forgetful = "server_reset_query_always = 1\nserver_round_robin = 1";

    private static readonly string? Program = (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator).Append("/usr/sbin")
        .Select(folder => Path.Combine(folder, "pgbouncer")).FirstOrDefault(File.Exists);

    private readonly PostgresServer _server;
    private readonly string _folder;
    private readonly Process _process;

    private PgBouncer(PostgresServer server, string folder, Process process) => (_server, _folder, _process) = (server, folder, process);

    /// <summary>The reason to skip a test that needs PgBouncer, or <see langword="null"/> if it is installed.</summary>
    public static string? Missing => Program is null ? "PgBouncer is not installed. Run: apt-get install pgbouncer." : null;

    /// <summary>
    /// The pool mode for tests that connect directly by default, or <see langword="null"/> (see
    /// scripts/stress/pooler-run).
    /// </summary>
    public static string? ModeOfRun { get; } = Environment.GetEnvironmentVariable("COORDINATOR_POOLER") is { Length: > 0 } mode ? mode : null;

    public string SocketPath => Path.Combine(_folder, ".s.PGSQL.5432");

    /// <summary>Starts PgBouncer and waits until it accepts connections.</summary>
    /// <param name="settings">Additional lines of the configuration file.</param>
    /// <param name="proxy">A proxy to put between PgBouncer and the server.</param>
    public static async Task<PgBouncer> StartAsync(PostgresServer server, string mode = "transaction", string settings = "", PostgresProxy? proxy = null)
    {
        string folder = await PostgresPrograms.CreateFolderAsync(TestRun.DatabaseDirectory, RandomNumberGenerator.GetHexString(8));
        NpgsqlConnectionStringBuilder login = new(server.ConnectionString("postgres"));
        string file = Path.Combine(folder, "pgbouncer.ini");
        await File.WriteAllTextAsync(Path.Combine(folder, "users"), $"\"{login.Username}\" \"{login.Password}\"\n");
        await File.WriteAllTextAsync(
            file,
            $"""
            [databases]
            * = {(proxy is null ? $"host={server.SocketFolder}" : $"host=127.0.0.1 port={proxy.Port}")} auth_user={login.Username}
            [pgbouncer]
            unix_socket_dir = {folder}
            listen_port = 5432
            auth_type = scram-sha-256
            auth_file = {folder}/users
            logfile = {folder}/log
            pool_mode = {mode}
            {settings}

            """);
        ProcessStartInfo start = PostgresPrograms.StartInfo(Program ?? throw new InvalidOperationException(Missing), "-q", file);
        var pooler = new PgBouncer(server, folder, Process.Start(start)!);
        while (!await pooler.IsListeningAsync())
        {
            if (pooler._process.HasExited)
                throw new InvalidOperationException($"PgBouncer exited: {await pooler._process.StandardError.ReadToEndAsync()}");
            await Task.Delay(5);
        }

        return pooler;
    }

    public string ConnectionString(string database) => _server.ConnectionString(database, _folder);

    /// <summary>
    /// Describes the session state that another client of the pooler inherits. The result covers every backend only if
    /// the pool has a single one.
    /// </summary>
    public async Task<string> ReadSessionStateAsync(string database)
    {
        await using var connection = new NpgsqlConnection(ConnectionString(database) + ";Pooling=false");
        await connection.OpenAsync();
        await using var command = new NpgsqlCommand(
            """
            SELECT coalesce(string_agg(state, ', '), '') FROM (
                SELECT name FROM pg_settings
                WHERE source = 'session' AND name NOT IN ('application_name', 'client_encoding') AND name NOT LIKE 'transaction%'
                UNION ALL SELECT statement FROM pg_prepared_statements
                UNION ALL SELECT pg_listening_channels()
                UNION ALL SELECT 'advisory lock' FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()) AS found (state)
            """,
            connection);
        return (string)(await command.ExecuteScalarAsync())!;
    }

    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
        Directory.Delete(_folder, recursive: true);
    }

    private async Task<bool> IsListeningAsync()
    {
        using var probe = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        try
        {
            await probe.ConnectAsync(new UnixDomainSocketEndPoint(SocketPath));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
