using System.Net;
using Coordinator.Grains.Ownership;
using Coordinator.InApplication;
using Coordinator.Peers.Startup;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Rollbacks;
using Coordinator.Peers.Storage.Rollbacks.Hosts;
using Coordinator.Replica.Hosting.Failover;
using Coordinator.Replica.Hosting.Instances;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances.Direct;
using Coordinator.Server.Instances.Direct.Streams;
using Coordinator.Server.Instances.Environments;
using Coordinator.Server.Instances.ThroughDatabase;
using Coordinator.Server.Instances.Tools;
using Coordinator.Silo.Http;

namespace Coordinator.Server.Instances;

/// <summary>
/// Performs the attempts of an <see cref="InstanceLifecycle"/>. Each attempt checks the database, and runs one host in
/// the cluster's current connection mode.
/// </summary>
/// <param name="sessionTtl">The TTL of the application's client. A short TTL speeds up failure detection.</param>
internal sealed class InstanceSiloRunner(
    InstanceOptions options, InstanceEnvironment environment, HttpInterfaceOptions interfaces, TimeSpan sessionTtl, InstanceDatabase database,
    InstanceLifecycleDriver lifecycle, InstanceAvailabilityTracker availability, ILoggerFactory loggers, CancellationToken stopping) : IAsyncDisposable
{
    private readonly ConnectionSource _tables = database.OpenTables();
    private readonly QuietLoggerFactory _quiet = new(loggers, lifecycle.IsResettable);
    private readonly ExceptionSafeLogger _log = new(loggers.CreateLogger(InstanceLogMessages.Category));
    private readonly TimeSpan _heartbeatTimeout = FailoverTimeouts.OfInstance(sessionTtl);
    private readonly StorageWritePositionCache _memory = new();
    private readonly EnvironmentPolicy _environment = new(environment);

    // The silo of the previous mode stops in the background, because Orleans can wait for instances that have left.
    private Task _siloStopped = Task.CompletedTask;
    private Task _routeClosed = Task.CompletedTask;

    /// <summary>Whether the clients follow a route, and can use the primary instance before a host runs.</summary>
    public bool ServesWhileJoining { get; init; }

    private bool CanServeWhileJoining => ServesWhileJoining && Guard.IsUndisputedCluster && !options.TrustStorage
        && lifecycle.Status is { HasSettled: false, IsJoining: false, Problem: null };

    /// <summary>
    /// Orleans forces blocking collections when it builds a silo. With a large heap, that pause outlasts a session, so
    /// it must precede the first lock.
    /// </summary>
    private bool HasSmallHeap => GC.GetTotalMemory(forceFullCollection: false) <= options.MaxJoiningHeapBytes;

    private ServerOptions Server => field ??= CreateServerOptions(InstanceFolderResolver.Choose(options, database.ConnectionString, _log));

    private ConnectionModeResolver Mode => field ??= new ConnectionModeResolver(options, _log);

    private MissingClusterPolicy Guard => field ??= new MissingClusterPolicy(database, Server.DurabilityMarker, _environment, lifecycle.IsResettable, _log);

    /// <summary>Runs a host until the connection mode changes, or until the database loses the cluster.</summary>
    /// <param name="admitted">Called when the instance is allowed to use the database.</param>
    /// <exception cref="Exception">The host could not start or failed.</exception>
    public async Task RunAttemptAsync(Action? admitted = null)
    {
        try
        {
            TimeSpan admittedAt = await AdmitAsync();
            admitted?.Invoke();
            database.Tables = _tables;
            await RunHostAsync(admittedAt);
        }
        finally
        {
            database.Tables = null;
            _tables.Clear();
        }
    }

    public async ValueTask DisposeAsync()
    {
        _environment.Dispose();
        using (_quiet)
        using (_tables)
            await Task.WhenAll(_siloStopped, _routeClosed);
    }

    /// <returns>The time since which this instance has reached the database.</returns>
    private async Task<TimeSpan> AdmitAsync()
    {
        try
        {
            await Guard.AdmitAsync(_tables, stopping);
            TimeSpan readAt = lifecycle.Now;
            await Guard.RegisterAsync(_tables, stopping);
            // If the registration was slow, writes may have stalled, which must not count against the primary instance.
            return lifecycle.Now - readAt > FailoverTimeouts.Read ? lifecycle.Now : readAt;
        }
        catch (Exception e) when (database.Explain(e) is var explained && explained != e)
        {
            throw explained;
        }
    }

    private async Task RunHostAsync(TimeSpan admittedAt)
    {
        using CancellationTokenSource lost = new(), ended = new();
        async Task WatchAsync()
        {
            await Guard.WaitForLossAsync(IsReady, ended.Token);
            await lost.CancelAsync();
        }

        // The watch also covers the shutdown, which would otherwise wait for a database that was just emptied.
        Task watching = WatchAsync();
        HostRecordRenewer? record = null;
        void StartRecord() => record ??= new(_memory.Hosts, new InstanceHostConnection(database), Server.DurabilityMarker.Folder, _log);

        try
        {
            // A joining instance is no host before its silo starts, because it cannot take over (safety rule 35).
            if (!CanServeWhileJoining)
                StartRecord();

            await Guard.RepairAsync(_tables, stopping);
            bool isThroughDatabase = await Mode.IsThroughDatabaseAsync(_tables, Guard.IsNewCluster, stopping);
            await (isThroughDatabase ? RunThroughDatabaseAsync(StartRecord, lost.Token) : RunDirectlyAsync(admittedAt, StartRecord, lost.Token));
        }
        catch (Exception) when (!stopping.IsCancellationRequested)
        {
            // After a loss, the failure is only a symptom. The next attempt recovers or reports the cause.
            if (!lost.IsCancellationRequested && !await Guard.IsLostAsync(stopping))
                throw;
        }
        finally
        {
            if (record is not null)
                await record.StopAsync(isLeaving: stopping.IsCancellationRequested && !lost.IsCancellationRequested);
            await ended.CancelAsync();
            await watching.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    private bool IsReady() => availability.Running is { IsReady: true };

    private async Task RunThroughDatabaseAsync(Action startRecord, CancellationToken lost)
    {
        startRecord();
        using CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping, lost);
        await DatabaseOwnership.WaitForSilosAsync(_tables, problem => lifecycle.Report(new(problem, InstanceFailureKind.Other)), ending.Token);
        await using DatabaseTransportHost host =
            new(InstanceNames.Unique(availability.ReadClientName()), database, Server, _heartbeatTimeout, Guard.IsLostAsync, lifecycle, _quiet);
        await ServeAsync(host, address: null, ending);
    }

    private async Task RunDirectlyAsync(TimeSpan admittedAt, Action startRecord, CancellationToken lost)
    {
        await Interlocked.Exchange(ref _siloStopped, Task.CompletedTask);
        CancellationTokenSource ending = CancellationTokenSource.CreateLinkedTokenSource(stopping, lost);
        DirectInstanceHost direct = new(options, database, _tables, lifecycle, _log, ending)
        {
            ClientName = availability.ReadClientName(),
            PrimaryReached = CanServeWhileJoining && HasSmallHeap ? ServeWhileJoining : null,
            SiloStarting = startRecord,
        };
        try
        {
            (OrleansHost host, IPAddress address) = await direct.StartAsync(Server, _heartbeatTimeout, admittedAt, IsReady, _quiet, lost);
            await ServeAsync(host, address, ending);
        }
        catch (Exception) when (direct.HasSwitched && !stopping.IsCancellationRequested)
        {
            _siloStopped = direct.DisposeAsync().AsTask();
            return;
        }
        catch
        {
            if (direct.IsJoining && !lost.IsCancellationRequested)
                _routeClosed = direct.KeepRouteAsync(stopping);
            await direct.DisposeAsync();
            throw;
        }
        await direct.DisposeAsync();
    }

    private void ServeWhileJoining(JoiningInstanceRoute joining, string route)
    {
        Guard.AcceptAdmitted();
        availability.UseWhileJoining(joining, route);
    }

    /// <summary>Makes a host available to the application until the host fails or must stop.</summary>
    private async Task ServeAsync(SiloHost host, IPAddress? address, CancellationTokenSource ending)
    {
        RunningSiloHost running = new(host, Guard.AcceptAsync(host.Bootstrapped, ending.Token), interfaces, address, ending.Token);
        await using GroupMaintenance maintenance = new(host.Groups, running.Bootstrapped, interfaces, _log, _quiet.CreateLogger("Coordinator"));
        Task following = availability.FollowAsync(running, database), tools = CoordctlConnectionAcceptor.AcceptAsync(database, running, _log);
        try
        {
            // A host that is no longer followed has no lifecycle, so it must be replaced too.
            await await Task.WhenAny(host.Failed, running.Bootstrapped, following);
            await await Task.WhenAny(host.Failed, following);
            ending.Token.ThrowIfCancellationRequested();
        }
        catch (StartupException e) when (e.ExitCode == ExitCode.DeclaredDead)
        {
            running.Route?.OnDeclaredDead();
            throw;
        }
        finally
        {
            // Close the connections before the host stops, so that clients use the route or wait for the next host.
            await ending.CancelAsync();
            await ((Task)running.Bootstrapped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await Task.WhenAll(following, tools);
        }
    }

    private ServerOptions CreateServerOptions(string? folder) => new()
    {
        DataFolder = folder,
        DurabilityMarker = new()
        {
            Folder = InstanceFolderResolver.MarkersIn(folder),
            TrustStorage = options.TrustStorage,
            AcceptsReset = lifecycle.IsResettable,
            LosslessFailovers = options.LosslessFailovers,
            Memory = _memory,
            Hosts = _memory.Hosts,
        },
        // All peers would share one database, so more peers would multiply the writes without tolerating more failures.
        Peers = 1,
        IsApplicationInstance = true,
        SupportedLevel = options.SupportedLevel,
        AllowFsyncOff = options.AllowFsyncOff,
        MaxConfigurationMiB = options.MaxConfigurationMiB,
        // The silo announces the ID of its encryption key. An instance without a key then rejects secret values.
        Interfaces = interfaces,
    };
}
