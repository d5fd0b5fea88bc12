using System.Net;
using System.Security.Cryptography;
using System.Text;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Coordinator.Installation;
using Coordinator.Silo.Hosts;
using Coordinator.Silo.Http;
using Coordinator.Silo.Orleans;
using Npgsql;

namespace Coordinator.InApplication;

/// <param name="Founded">The cluster's id, when that is known.</param>
/// <param name="Ending">Cancelled before the host ends.</param>
internal sealed record RunningHost(SiloHost Host, Task<Guid> Founded, CancellationToken Ending);

/// <summary>
/// Runs the silo of an instance in the way in which all instances talk to each other now: directly, with Orleans, or through the database. Invariant: when
/// one of them has changed that, all do.
/// </summary>
/// <param name="isForDevelopment">Developers drop their databases and make them again.</param>
/// <param name="serve">Lets the application use a host until that can't go on, or is to end.</param>
internal sealed class InstanceRun(
    InstanceOptions options, HttpInterfaceOptions interfaces, InstanceDatabase database, bool isForDevelopment, ILoggerFactory loggers,
    Func<RunningHost, CancellationTokenSource, Task> serve, CancellationToken stopping)
{
    /// <summary>After a fault of the database.</summary>
    private static readonly TimeSpan FaultPause = TimeSpan.FromSeconds(2);

    /// <summary>Not where an application's own Orleans begins, which is started later.</summary>
    private const int FirstPort = 17_400;

    private readonly ILogger _log = loggers.CreateLogger(InstanceLog.Category);
    private bool _hasChosen;
    private volatile bool _hasWarned;

    public static bool IsAddressUnavailable(Exception e) => e is StartupException { ExitCode: ExitCode.AddressUnavailable };

    public static bool IsStorageRejected(Exception e) => e is StartupException { ExitCode: ExitCode.GroupNotStarted };

    /// <summary>Ends when the instances talk to each other in another way from now on.</summary>
    /// <exception cref="Exception">It could not start, or could not go on.</exception>
    public async Task RunAsync()
    {
        string shared = options.DataFolder ?? FolderFor(database.ConnectionString);
        (DataFolder folder, _) = DataFolder.OpenBeside(shared);
        using DataFolder held = folder;
        await using InstanceKeys keys = await OpenKeysAsync(database);
        await using NpgsqlDataSource tables = OrleansTables.Source(database.ConnectionString, database.DataSource);
        using QuietLoggers quiet = new(loggers, tellsOfTrust: !isForDevelopment);
        ServerOptions silo = ServerOptionsFor(folder, shared);
        Task direct = Task.CompletedTask;
        try
        {
            Keeper? keeper = await FindKeeperAsync(tables);
            if (keeper is null)
            {
                direct = await RunDirectlyAsync(database, keys, tables, silo, quiet);
                keeper = await FindKeeperAsync(tables);
            }
            if (keeper is not null)
                await RunThroughDatabaseAsync(database, silo, quiet);
        }
        finally
        {
            await direct;
        }
    }

    private async Task<InstanceKeys> OpenKeysAsync(InstanceDatabase database)
    {
        try
        {
            return await InstanceKeys.OpenAsync(database.ConnectionString, database.DataSource, TimeProvider.System, stopping);
        }
        catch (Exception e) when (InstanceDatabase.IsMissing(e))
        {
            await database.CreateAsync(stopping);
            return await InstanceKeys.OpenAsync(database.ConnectionString, database.DataSource, TimeProvider.System, stopping);
        }
        catch (Exception e) when (database.Explain(e) is var explained && explained != e)
        {
            throw explained;
        }
    }

    /// <summary>What this instance's options say counts once: those of one that starts later may say something else.</summary>
    /// <returns>Null: instances reach each other directly.</returns>
    private async Task<Keeper?> FindKeeperAsync(NpgsqlDataSource tables)
    {
        await using NpgsqlConnection connection = await tables.OpenConnectionAsync(stopping);
        if (!_hasChosen)
            await (options.Connections == InstanceConnections.ThroughDatabase ? Keeper.BeginAsync(connection, stopping) : Keeper.EndAsync(connection, stopping));
        _hasChosen = true;
        return await Keeper.ReadAsync(connection, stopping);
    }

    private async Task RunThroughDatabaseAsync(InstanceDatabase database, ServerOptions silo, ILoggerFactory quiet)
    {
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        await using DatabaseHost host = new(database, silo, _log, quiet);
        InstanceLog.TakesPartThroughDatabase(_log);
        await serve(new RunningHost(host, host.Founded, ending.Token), ending);
    }

    /// <returns>When all go through the database: the end of what ran here, which nobody has to wait for to go on.</returns>
    private async Task<Task> RunDirectlyAsync(
        InstanceDatabase database, InstanceKeys keys, NpgsqlDataSource tables, ServerOptions silo, ILoggerFactory quiet)
    {
        IPAddress address = options.Address ?? await InstanceAddress.TowardsAsync(database.ConnectionString, stopping);
        if (options.Port != 0 && !ListenAddress.IsFree(new IPEndPoint(IPAddress.Any, options.Port)))
            throw new InvalidOperationException($"Port {options.Port} is taken on this machine: another instance needs another one.");
        OrleansHostOptions orleans = new()
        {
            Address = address,
            SiloPort = options.Port,
            DataSource = database.DataSource,
            RenewsStorage = true,
            Secure = keys.Use,
            FirstPort = FirstPort,
            HasGateway = false,
            ListensEverywhere = options.Address is not null,
        };
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        using CancellationTokenSource changed = new();
        Task following = FollowOthersAsync(tables, keys, address, changed, ending);
        OrleansHost? host = null;
        try
        {
            host = await OrleansHost.StartAsync(
                database.ConnectionString, silo, orleans, url: null, restore: null, _ => { }, quiet, ending.Token);
            InstanceLog.TakesPart(_log, address.ToString());
            await serve(new RunningHost(host, host.Founded, ending.Token), ending);
        }
        catch (Exception) when (changed.IsCancellationRequested && !stopping.IsCancellationRequested)
        {
            return host?.DisposeAsync().AsTask() ?? Task.CompletedTask;
        }
        catch when (host is not null)
        {
            await host.DisposeAsync();
            throw;
        }
        finally
        {
            await ending.CancelAsync();
            await following;
        }
        await host.DisposeAsync();
        return Task.CompletedTask;
    }

    /// <summary>
    /// Cancels both when instances are to talk through the database, which one that starts may say. Until then it looks whether this one reaches the others.
    /// </summary>
    private async Task FollowOthersAsync(
        NpgsqlDataSource tables, InstanceKeys keys, IPAddress own, CancellationTokenSource changed, CancellationTokenSource ending)
    {
        Task calling = Task.CompletedTask;
        while (!ending.IsCancellationRequested)
        {
            try
            {
                await using NpgsqlConnection connection = await tables.OpenConnectionAsync(ending.Token);
                InstanceReach reach = new(keys.AnswersAsync, TimeProvider.System);
                await Keeper.AppearsAsync(
                    connection,
                    async () =>
                    {
                        if (!_hasWarned && calling.IsCompleted)
                            calling = CallAsync(reach, await InstanceReach.ReadAsync(connection, ending.Token), own, ending.Token);
                    },
                    ending.Token);
                await changed.CancelAsync();
                await ending.CancelAsync();
            }
            catch (Exception e) when (IsPassing(e))
            {
                await Task.Delay(FaultPause, ending.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        await calling;
    }

    /// <summary>Says once that another instance is not reached, whichever it is.</summary>
    private async Task CallAsync(InstanceReach reach, List<ListedInstance> listed, IPAddress own, CancellationToken ending)
    {
        try
        {
            if (await reach.CallAsync(listed, ending) is not { } unreached)
                return;
            _hasWarned = true;
            InstanceLog.DoesNotReach(_log, own.ToString(), unreached.Address.ToString(), unreached.Port);
        }
        catch (Exception e) when (IsPassing(e))
        {
            // Without the database the instance itself says why it serves nothing.
        }
    }

    /// <summary>Npgsql also tells of a connection that broke between two commands as if the program had closed it.</summary>
    private static bool IsPassing(Exception e) => DatabaseConnections.IsFault(e) || e is OperationCanceledException or InvalidOperationException;

    private ServerOptions ServerOptionsFor(DataFolder folder, string shared) => new()
    {
        DataFolder = folder.Path,
        Witness = new() { Folder = Path.GetFullPath(Path.Combine(shared, "witness")), TrustStorage = options.TrustStorage || isForDevelopment },
        // More of them in one database would write everything as many times, and survive nothing that one doesn't.
        Peers = 1,
        // The silo reports its key. An instance without the key then rejects secrets instead of storing plaintext.
        Interfaces = interfaces,
    };

    /// <summary>One for each database, since what is remembered in it is of that.</summary>
    private static string FolderFor(string connectionString)
    {
        NpgsqlConnectionStringBuilder database = ConnectionStringReader.Read(connectionString);
        string name = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes($"{database.Host}:{database.Port}/{database.Database}")))[..16];
        string home = Environment.GetFolderPath(Environment.SpecialFolder.LocalApplicationData, Environment.SpecialFolderOption.DoNotVerify);
        // As in a container, where there is no home, or another user's.
        string temporary = Path.Combine(Path.GetTempPath(), $"coordinator-{Environment.UserName}", name);
        string wanted = home.Length > 0 ? Path.Combine(home, "coordinator", name) : temporary;
        return IsWritable(wanted) ? wanted : temporary;
    }

    private static bool IsWritable(string folder)
    {
        try
        {
            Directory.CreateDirectory(folder);
            using FileStream tried = new(Path.Combine(folder, $".{Guid.NewGuid()}"), FileMode.CreateNew, FileAccess.Write, FileShare.None, 1, FileOptions.DeleteOnClose);
            return true;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return false;
        }
    }
}
