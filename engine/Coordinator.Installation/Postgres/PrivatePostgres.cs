using Coordinator.Contracts;
using Npgsql;

namespace Coordinator.Installation.Postgres;

/// <summary>
/// The PostgreSQL that one data folder holds, used by this silo and by any others of this machine. While one of them uses
/// it a server runs, at one address: one that dies is started again, by whoever sees it first. The last to leave stops it.
/// </summary>
internal sealed class PrivatePostgres : IDisposable
{
    private static readonly TimeSpan WatchInterval = TimeSpan.FromMilliseconds(500);

    private const string TurnName = "postgres.turn";

    private readonly string _dataFolder;
    private readonly PostgresOptions _options;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly CancellationTokenSource _stopping = new();
    private SharedServerLock? _use;
    private ServerLauncher? _launcher;
    private Task _watch = Task.CompletedTask;

    /// <param name="dataFolder">May be another silo's: its lock is not needed.</param>
    public PrivatePostgres(string dataFolder, PostgresOptions options, ILogger logger, TimeProvider time)
    {
        _dataFolder = Path.TrimEndingDirectorySeparator(Path.GetFullPath(dataFolder));
        _options = options;
        _logger = logger;
        _time = time;
    }

    /// <summary>The folder of the cluster where that is not in the data folder; null: it is there, or not known yet.</summary>
    public string? Elsewhere { get; private set; }

    /// <summary>
    /// Makes the cluster if there is none, and starts or adopts its server. The answer is the connection string of the
    /// coordinator's own database, which exists; it holds good over restarts of the server.
    /// </summary>
    /// <exception cref="StartupException">It cannot be done. <see cref="StopAsync"/> is due all the same.</exception>
    public async Task<string> StartAsync(CancellationToken cancellationToken)
    {
        using IDisposable turn = await TakeTurnAsync(cancellationToken);
        ServerAccount user = await ServerAccount.ChooseAsync(_options.RunAs, cancellationToken);
        PostgresFolder home = await PostgresFolder.OpenAsync(_dataFolder, user, _logger, cancellationToken);
        Elsewhere = home.Parent == _dataFolder ? null : home.Parent;
        PostgresPrograms programs =
            await ProgramSearch.OfThisMachine(_options.BinFolder).FindAsync(home.DataMajor, cancellationToken);

        // From here on the last silo that leaves may leave the server to this one, which then has to be able to stop
        // it.
        _use = await SharedServerLock.BeginAsync(home.Parent, cancellationToken);
        _launcher = new ServerLauncher(home, programs, user, _options, _logger);
        home.ClaimFor(_dataFolder, _use.IsOnly);
        string password = ServerPassword.ReadOrCreate(_dataFolder, home.HasCluster);
        if (!home.HasCluster)
        {
            _logger.CreatingCluster(programs.Version, home.Folder);
            await PostgresClusterCreator.CreateAsync(home, programs, user, password, cancellationToken);
        }

        ServerAddress address =
            await new ServerAddressFile(_dataFolder, user).ChooseAsync(home.Cluster, _use.IsOnly, cancellationToken);
        Postmaster postmaster = await _launcher.LaunchAsync(address, cancellationToken);
        _watch = WatchAsync(postmaster, _launcher, address, _stopping.Token);
        try
        {
            await CreateDatabaseAsync(address.ConnectionString("postgres", password), cancellationToken);
        }
        catch (NpgsqlException e)
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"The private PostgreSQL in {home.Folder} cannot be used: {Describe(e)} Its log is in {home.LogFolder}.",
                e);
        }

        await _use.ShareAsync();
        return address.ConnectionString(ServerAddress.Database, password);
    }

    /// <summary>Also after a start that failed or was cancelled, or none at all.</summary>
    public async Task StopAsync()
    {
        await _stopping.CancelAsync();
        try
        {
            await _watch;
        }
        finally
        {
            await EndUseAsync();
        }
    }

    /// <summary>The last resort, when there is no time for <see cref="StopAsync"/>.</summary>
    public async Task KillAsync()
    {
        if (_use?.End() == true && _launcher is not null)
        {
            await _launcher.KillAsync();
        }
    }

    public void Dispose()
    {
        _use?.Dispose();
        _stopping.Dispose();
    }

    private async Task EndUseAsync()
    {
        if (_use is null || _launcher is null)
        {
            return;
        }

        if (!_use.End())
        {
            _logger.PostgresLeftToOthers();
            return;
        }

        if (await _launcher.StopAsync() is { } mode)
        {
            _logger.PostgresStopped(mode);
        }

        _use.Dispose();
    }

    // Of the silos that share the server, one at a time makes, starts or adopts it.
    private async Task<IDisposable> TakeTurnAsync(CancellationToken cancellationToken)
    {
        try
        {
            return await FileLock.TakeAsync(Path.Combine(_dataFolder, TurnName), cancellationToken);
        }
        catch (Exception e) when (e is DirectoryNotFoundException or UnauthorizedAccessException)
        {
            throw new StartupException(
                ExitCode.NoPostgres,
                $"{_dataFolder} cannot be used as the folder of a private PostgreSQL: {e.Message} Name the data folder of a "
                + "silo that runs on this machine, and start this one as the same user.",
                e);
        }
    }

    private static string Describe(NpgsqlException problem) =>
        problem.SqlState == PostgresErrorCodes.TooManyConnections
            ? $"the silos that share it have taken all of its {PrivateServerSettings.ConnectionsMax} connections (max_connections). "
                + "Stop one of them, or give some a PostgreSQL of their own."
            : problem.Message;

    private static async Task CreateDatabaseAsync(string connectionString, CancellationToken cancellationToken)
    {
        NpgsqlConnectionStringBuilder unpooled = new(connectionString) { Pooling = false };
        await using NpgsqlConnection connection = new(unpooled.ConnectionString);
        await connection.OpenAsync(cancellationToken);
        await using NpgsqlCommand find = new("SELECT 1 FROM pg_database WHERE datname = $1", connection)
        {
            Parameters = { new() { Value = ServerAddress.Database } },
        };
        if (await find.ExecuteScalarAsync(cancellationToken) is null)
        {
            await using NpgsqlCommand create = new($"CREATE DATABASE {ServerAddress.Database}", connection);
            await create.ExecuteNonQueryAsync(cancellationToken);
        }
    }

    private async Task WatchAsync(
        Postmaster postmaster, ServerLauncher launcher, ServerAddress address, CancellationToken stopping)
    {
        try
        {
            using PeriodicTimer timer = new(WatchInterval, _time);
            while (await timer.WaitForNextTickAsync(stopping))
            {
                if (!postmaster.IsAlive || !address.IsReachable)
                {
                    _logger.PostgresLost(postmaster.Pid);
                    postmaster.Dispose();
                    postmaster = await RestartAsync(launcher, address, stopping);
                }
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The silo stops.
        }
        finally
        {
            postmaster.Dispose();
        }
    }

    private async Task<Postmaster> RestartAsync(
        ServerLauncher launcher, ServerAddress address, CancellationToken stopping)
    {
        ExponentialBackoff backoff = new(TimeSpan.FromMilliseconds(200), TimeSpan.FromSeconds(5));
        while (true)
        {
            TimeSpan delay = backoff.NextDelay();
            try
            {
                using IDisposable turn = await TakeTurnAsync(stopping);
                return await launcher.LaunchAsync(address, stopping);
            }
            catch (Exception e) when (e is StartupException or IOException or System.ComponentModel.Win32Exception)
            {
                // The programs, the disk or the folder may come back: the peers are suspended, not lost.
                _logger.PostgresNotRestarted(delay, e.Message);
            }

            await Task.Delay(delay, _time, stopping);
        }
    }
}
