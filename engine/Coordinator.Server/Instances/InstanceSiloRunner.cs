using System.Diagnostics;
using System.Net;
using System.Security.Cryptography;
using Coordinator.Grains;
using Coordinator.InApplication;
using Coordinator.Peers.Startup;
using Coordinator.Peers.Storage;
using Coordinator.Replica.Failover;
using Coordinator.Replica.Instances;
using Coordinator.Server.Access;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances.Streams;
using Coordinator.Server.Orleans;
using Coordinator.Silo.Http;
using Orleans.Configuration;

namespace Coordinator.Server.Instances;

/// <summary>
/// Runs an application instance's silo in the cluster's current connection mode. The instances either connect directly
/// with Orleans or exchange messages through the database. When one instance changes the mode, all instances switch to
/// it.
/// </summary>
/// <param name="serve">Makes a host available to the application until the host fails or must stop.</param>
internal sealed class InstanceSiloRunner(
    InstanceOptions options, HttpInterfaceOptions interfaces, InstanceDatabase database, InstanceLifecycleDriver lifecycle, ILoggerFactory loggers,
    Func<RunningSiloHost, CancellationTokenSource, Task> serve, CancellationToken stopping)
{
    /// <summary>
    /// The first port to try when looking for a free silo port. It differs from the default Orleans port, because the
    /// application might start its own Orleans silo on that port later.
    /// </summary>
    private const int FirstPort = 17_400;

    private readonly StorageWritePositionCache _committedPositionCache = new();
    private readonly ILogger _log = loggers.CreateLogger(InstanceLogMessages.Category);
    private readonly ConnectionModeResolver _mode = new(options, loggers.CreateLogger(InstanceLogMessages.Category));
    private readonly Lazy<string?> _folder = new(
        () => InstanceFolderResolver.Choose(options, database.ConnectionString, loggers.CreateLogger(InstanceLogMessages.Category)),
        LazyThreadSafetyMode.PublicationOnly);
    private MissingClusterPolicy? _guard;
    private TimeSpan _admittedAt;
    private volatile RunningSiloHost? _running;

    /// <summary>The session TTL of the application's client. A short TTL speeds up failure detection.</summary>
    public TimeSpan SessionTtl { get; init; } = TimeSpan.MaxValue;

    private TimeSpan HeartbeatTimeout => FailoverTimeouts.OfInstance(SessionTtl);

    /// <summary>
    /// Runs the silo until the instances switch to the other connection mode, or until the database loses the cluster.
    /// </summary>
    /// <exception cref="Exception">The silo could not start or failed.</exception>
    public async Task RunAsync()
    {
        string? shared = _folder.Value;
        using DataFolder? folder = shared is null ? null : DataFolder.OpenAdditional(shared).Folder;
        ServerOptions silo = ServerOptionsFor(folder, shared);
        MissingClusterPolicy guard = _guard ??= new MissingClusterPolicy(database, silo.DurabilityMarker, lifecycle.IsResettable, _log);
        await using ConnectionSource tables = database.OpenTables();
        await AdmitAsync(guard, tables);
        database.Tables = tables;
        using CancellationTokenSource lost = new(), ended = new();
        async Task WatchAsync()
        {
            await guard.WaitForLossAsync(() => _running is { IsReady: true }, ended.Token);
            await lost.CancelAsync();
        }

        // The watch also covers the shutdown, which would otherwise wait for a database that was just emptied.
        Task watching = WatchAsync();
        try
        {
            await guard.RepairAsync(tables, stopping);
            await RunHostsAsync(tables, silo, lost.Token);
        }
        catch (Exception) when (!stopping.IsCancellationRequested)
        {
            // After a loss, the failure is only a symptom. The next call recovers or reports the cause.
            if (!lost.IsCancellationRequested && !await guard.IsLostAsync(stopping))
                throw;
        }
        finally
        {
            await ended.CancelAsync();
            await watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            database.Tables = null;
        }
    }

    private async Task AdmitAsync(MissingClusterPolicy guard, ConnectionSource tables)
    {
        try
        {
            await guard.AdmitAsync(tables, stopping);
            TimeSpan read = Stopwatch.GetElapsedTime(0);
            await guard.RegisterAsync(tables, stopping);
            // If the registration was slow, writes may have stalled, which must not count against the primary instance.
            TimeSpan written = Stopwatch.GetElapsedTime(0);
            _admittedAt = written - read > FailoverTimeouts.Read ? written : read;
        }
        catch (Exception e) when (database.Explain(e) is var explained && explained != e)
        {
            throw explained;
        }
    }

    private async Task RunHostsAsync(ConnectionSource tables, ServerOptions silo, CancellationToken lost)
    {
        using QuietLoggerFactory quiet = new(loggers, lifecycle.IsResettable);
        await using SiloTlsCertificateManager? keys =
            await _mode.IsThroughDatabaseAsync(tables, _guard!.IsNewCluster, stopping) ? null : await OpenKeysAsync(tables);
        Task direct = Task.CompletedTask;
        try
        {
            if (keys is not null)
            {
                direct = await RunDirectlyAsync(keys, tables, silo, quiet, lost);
                if (!await _mode.IsThroughDatabaseAsync(tables, isNewCluster: false, stopping))
                    return;
            }
            direct = ReleaseAfterAsync(direct, keys, tables);
            using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping, lost);
            await DatabaseOwnership.WaitForSilosAsync(tables, problem => lifecycle.Report(new(problem, InstanceFailureKind.Other)), ending.Token);
            await using DatabaseTransportHost host = new(database, silo, HeartbeatTimeout, _guard.IsLostAsync, lifecycle, quiet);
            await ServeAsync(host, host.Bootstrapped, address: null, ending);
        }
        finally
        {
            await direct;
        }
    }

    private async Task<SiloTlsCertificateManager> OpenKeysAsync(ConnectionSource tables)
    {
        try
        {
            long startedAt = Stopwatch.GetTimestamp();
            SiloTlsCertificateManager keys = await SiloTlsCertificateManager.OpenAsync(tables, TimeProvider.System, stopping);
            // This write can stall like the registration.
            if (Stopwatch.GetElapsedTime(startedAt) > FailoverTimeouts.Read)
                _admittedAt = Stopwatch.GetElapsedTime(0);
            return keys;
        }
        catch (CryptographicException e)
        {
            throw new InvalidOperationException(
                $"The TLS key for direct connections could not be created: {e.Message.TrimEnd('.')}. On IIS or App Service, load the user profile. "
                + "Alternatively, call UseConnections on the options to select ThroughDatabase, which needs no key.", e);
        }
    }

    /// <summary>Closes the connection that only the Orleans silo needs, after that silo has stopped.</summary>
    private static async Task ReleaseAfterAsync(Task siloStopped, SiloTlsCertificateManager? keys, ConnectionSource tables)
    {
        await siloStopped;
        if (keys is not null)
            await keys.StopRenewingAsync();
        tables.Clear();
    }

    private async Task ServeAsync(SiloHost host, Task<Guid> bootstrapped, IPAddress? address, CancellationTokenSource ending)
    {
        RunningSiloHost running = _running = new RunningSiloHost(host, _guard!.AcceptAsync(bootstrapped, ending.Token), address, ending.Token);
        Task tools = CoordctlConnectionAcceptor.AcceptAsync(database, running, interfaces, _log);
        await using SecretPrefixRecorder secrets = new(() => running.IsReady ? host.Groups : null, interfaces, _log);
        try
        {
            await serve(running, ending);
        }
        finally
        {
            _running = null;
            await ending.CancelAsync();
            await tools;
            await ((Task)running.Bootstrapped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>Runs the silo with direct connections between instances.</summary>
    /// <returns>
    /// A task that represents the shutdown of the host. If the cluster has switched to communication through the
    /// database, the shutdown is still in progress when this method returns. The caller can start the new host without
    /// waiting for the shutdown.
    /// </returns>
    private async Task<Task> RunDirectlyAsync(
        SiloTlsCertificateManager keys, ConnectionSource tables, ServerOptions silo, ILoggerFactory quiet, CancellationToken lost)
    {
        IPAddress address = options.Address ?? await InstanceAddressResolver.TowardsAsync(database.ConnectionString, stopping);
        DirectConnectionModeMonitor monitor = new(tables, keys, address, () => _running is { IsReady: true }, lifecycle.Report, _log);
        OrleansHostOptions orleans = new()
        {
            Address = address,
            SiloPort = ChoosePort(),
            Login = database.Login,
            Tables = tables,
            Configure = builder =>
            {
                ExceptionSafeLogger log = new(_log);
                InstanceHeartbeatExchanger.AddTo(builder, HeartbeatTimeout, _admittedAt, tables, monitor.ReportSwitch, database.Invitations, log);
                builder.Services.PostConfigure<EndpointOptions>(endpoints => monitor.OwnEndpoint = new IPEndPoint(address, endpoints.SiloPort));
                OrleansFootprintTuning.Configure(builder);
                InstanceStreamServer.AddTo(builder, keys, interfaces, log);
            },
            HeartbeatTimeout = HeartbeatTimeout,
            DatabaseLost = lost,
            Secure = keys.Use,
            FirstPort = FirstPort,
            HasGateway = false,
            ListensEverywhere = options.Address is not null,
        };
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping, lost);
        Task following = monitor.RunAsync(ending);
        OrleansHost? host = null;
        try
        {
            host = await OrleansHost.StartAsync(
                database.ConnectionString, silo, orleans, url: null, restore: null, _ => { }, quiet, ending.Token);
            await ServeAsync(host, host.Bootstrapped, address, ending);
        }
        catch (Exception) when (monitor.Switched.IsCompleted && !stopping.IsCancellationRequested)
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

    private ServerOptions ServerOptionsFor(DataFolder? folder, string? shared) => new()
    {
        DataFolder = folder?.Path,
        DurabilityMarker = new()
        {
            Folder = InstanceFolderResolver.MarkersIn(shared),
            TrustStorage = options.TrustStorage,
            AcceptsReset = lifecycle.IsResettable,
            Memory = _committedPositionCache,
        },
        // Use a single Raft peer. All peers would share one database, so more peers would multiply the writes without
        // tolerating any additional failure.
        Peers = 1,
        IsApplicationInstance = true,
        AllowFsyncOff = options.AllowFsyncOff,
        // Pass the encryption keys to the silo, so that the silo announces its key ID to the other instances. An
        // instance that has no key then rejects writes of secret values instead of storing the values as plaintext.
        Interfaces = interfaces,
    };

    private int ChoosePort()
    {
        if (options.Port == 0 || ListenAddressParser.IsFree(new IPEndPoint(IPAddress.Any, options.Port)))
            return options.Port;
        if (!options.IsPortFromConfiguration)
            throw new InvalidOperationException($"Port {options.Port} is already in use on this machine. Each instance on a machine needs its own port.");
        InstanceLogMessages.SettingIgnored(_log, $"Coordinator:Port is {options.Port}, but that port is in use. This instance selects a free port.");
        return 0;
    }
}
