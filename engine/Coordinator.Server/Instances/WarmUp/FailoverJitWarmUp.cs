using System.Collections.Frozen;
using System.Reflection;
using Coordinator.Grains;
using Coordinator.Grains.Hosting;
using Coordinator.Grains.Peers;
using Coordinator.Grains.Placement;
using Coordinator.Grains.Silos;
using Coordinator.Peers;
using Coordinator.Peers.Bootstrapping;
using Coordinator.Peers.Gateway;
using Coordinator.Peers.Loop;
using Coordinator.Peers.Storage;
using Coordinator.Peers.Storage.Connections;
using Coordinator.Peers.Storage.Rollbacks;
using Coordinator.Peers.Storage.Rollbacks.Markers;
using Coordinator.Replica.Hosting.Instances;
using Coordinator.Server.Hosts;
using Coordinator.Server.Instances.Direct;
using Coordinator.Server.Instances.Environments;
using Coordinator.Server.Instances.ThroughDatabase;
using Coordinator.Server.Instances.Tools;
using Coordinator.Transport.Threads;
using Npgsql;

namespace Coordinator.Server.Instances.WarmUp;

/// <summary>
/// Compiles the code that an instance needs to become the primary instance. A standby has never run that code, and
/// compiling it during the first takeover can take so long on a busy machine that healthy sessions expire.
/// </summary>
/// <remarks>
/// Invariants: nothing waits for the warm-up. It uses no table, and it logs only its own failure. On one core, it
/// runs only while the instance follows a primary. Otherwise, it would take half of a small CPU quota from a start or a
/// takeover.
/// <para>With several cores, it runs alongside the silo's start in a joining instance. The runtime optimizes no method
/// while new methods keep running, so a later warm-up would keep the application's requests slow for longer.</para>
/// </remarks>
internal static class FailoverJitWarmUp
{
    /// <summary>The types that a takeover refers to, but that serve data loss, larger groups or logging.</summary>
    private static readonly FrozenSet<Type> Unused =
        [typeof(DataLossRecovery), typeof(DataLossRecoveryStore), typeof(EnvelopeCodec), typeof(PeerMessageSender), typeof(PeerHostLogMessages),
            typeof(StorageLogMessages), typeof(OrleansLog), typeof(DurabilityMarkerLogMessages), typeof(LogIndexJump), typeof(InstanceLogMessages),
            typeof(GroupBootstrapper), typeof(SnapshotRestoreBootstrapper)];

    /// <summary>The namespaces of the instance's code that a takeover can reach.</summary>
    private static readonly string?[] InstanceNamespaces =
        [typeof(InstanceLifecycleDriver).Namespace, typeof(PrimaryInstancePeers).Namespace, typeof(DirectInstanceHost).Namespace,
            typeof(EnvironmentPolicy).Namespace, typeof(CoordctlConnectionAcceptor).Namespace];

    private static int _isStarted;

    /// <summary>Starts the warm-up on a background thread, unless it has been started before.</summary>
    /// <param name="isDirect">Returns whether the instance follows its primary over a direct connection.</param>
    public static void Start(InstanceLifecycleDriver lifecycle, InstanceAvailabilityTracker availability, Func<bool> isDirect, ILogger log)
    {
        if (Interlocked.Exchange(ref _isStarted, 1) == 0)
            new Thread(() => Run(lifecycle, availability, isDirect, log)) { IsBackground = true, Name = "Coordinator warm-up" }.UnsafeStart();
    }

    /// <summary>Runs the warm-up on the calling thread.</summary>
    /// <param name="canContinue">Called between steps. It can block, and returns false to end the warm-up.</param>
    /// <returns>The methods that were compiled without being run.</returns>
    internal static IReadOnlySet<MethodBase> Run(Func<bool> canContinue, Func<bool> isDirect)
    {
        JitPrecompiler compiler = new(IsFollowed, canContinue);
        if (!canContinue())
            return compiler.Found;
        ReplicaJitWarmUp.Run(
            new ServerOptions { DataFolder = "", DurabilityMarker = new(), Interfaces = new(), Peers = 1, IsApplicationInstance = true }.Replica);
        compiler.Compile(typeof(DatabaseTakeoverProver), nameof(DatabaseTakeoverProver.Prove));
        if (isDirect())
        {
            compiler.Compile(typeof(SiloPoller), nameof(SiloPoller.CheckExitAsync));
            compiler.Compile(typeof(PeerPlacementDirector), nameof(PeerPlacementDirector.OnAddActivation));
            compiler.Compile(typeof(RaftPeerGrain), nameof(RaftPeerGrain.OnActivateAsync));
        }
        else
        {
            // The constructor starts the loop that claims the primary role and starts the peers.
            compiler.Compile(typeof(DatabaseTransportHost), ConstructorInfo.ConstructorName);
        }
        foreach (Type marker in (Type[])[
            typeof(SinglePeerDurabilityMarker), typeof(SharedDatabaseDurabilityMarker), typeof(TableDurabilityMarker), typeof(DurabilityMarkerFile)])
        {
            compiler.Compile(marker, nameof(IDurabilityMarker.ReadAsync));
            compiler.Compile(marker, nameof(IDurabilityMarker.WriteAsync));
        }
        // The constructor starts the loop that writes the markers.
        compiler.Compile(typeof(DurabilityMarkerTable), ConstructorInfo.ConstructorName);
        // A standby's gateway has only forwarded requests so far.
        foreach (string request in (string[])[
            nameof(GroupGateway.KeepAliveAsync), nameof(GroupGateway.ExecuteAsync), nameof(GroupGateway.QueryAsync), nameof(GroupGateway.WatchAsync),
            nameof(GroupGateway.OnSessionEnded)])
        {
            compiler.Compile(typeof(GroupGateway), request);
        }
        return compiler.Found;
    }

    /// <summary>
    /// Sends the parameter types of the first writes. Npgsql creates its array converters at run time, so the
    /// <see cref="JitPrecompiler"/> cannot reach them.
    /// </summary>
    /// <returns>Whether the statement succeeded.</returns>
    public static async Task<bool> TrySendParametersAsync(DatabaseConnectionPool database, ILogger log)
    {
        try
        {
            await database.UseAsync(SelectParametersAsync, CancellationToken.None);
            return true;
        }
        catch (Exception e)
        {
            InstanceLogMessages.WarmUpFailed(log, e);
            return false;
        }
    }

    private static async Task<int> SelectParametersAsync(NpgsqlConnection connection)
    {
        await using NpgsqlCommand select = new("SELECT $1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11, $12", connection);
        select.Add(0).Add(0L).Add(Guid.Empty).Add<int[]>([0]).Add<long[]>([0]).Add<short[]>([0]).Add<bool[]>([false]).Add<Guid[]>([Guid.Empty])
            .Add<int?[]>([0, null]).Add<long?[]>([0, null]).Add<byte[]?[]>([[0], null]).Add<ReadOnlyMemory<byte>[]>([new byte[1]]);
        return await select.ExecuteNonQueryAsync();
    }

    private static bool IsFollowed(Type type)
    {
        if (Unused.Contains(type))
            return false;

        bool isInPeerAssembly = type.Assembly == typeof(PeerDatabase).Assembly || type.Assembly == typeof(HostedPeer).Assembly
            || type.Assembly == typeof(SingleThreadTaskCombinators).Assembly;
        return isInPeerAssembly || InstanceNamespaces.Contains(type.Namespace) || IsSpecialized(type);
    }

    /// <summary>Returns whether a framework collection or task needs its own code for one of our value types.</summary>
    private static bool IsSpecialized(Type type) =>
        type.Namespace is "System.Collections.Generic" or "System.Collections.Concurrent" or "System.Threading.Tasks" or "System.Runtime.CompilerServices"
        && type.GenericTypeArguments.Any(IsOwnValueType);

    private static bool IsOwnValueType(Type type) => type.IsValueType && !type.IsNested
        && (type.Namespace?.StartsWith(nameof(Coordinator), StringComparison.Ordinal) == true || type.GenericTypeArguments.Any(IsOwnValueType));

    /// <returns>False if the instance has become the primary instance or has stopped.</returns>
    private static bool WaitForSpareTime(InstanceLifecycleDriver lifecycle, InstanceAvailabilityTracker availability)
    {
        while (lifecycle.Status.State is not (InstanceState.Primary or InstanceState.Stopped))
        {
            bool joinsWithSpareCore = availability.IsStartingSiloWhileJoining && Environment.ProcessorCount > 1;
            if (lifecycle.Status.State == InstanceState.Following || joinsWithSpareCore)
                return true;

            Thread.Sleep(InstanceLifecycle.RetryDelay);
        }

        return false;
    }

    private static void Run(InstanceLifecycleDriver lifecycle, InstanceAvailabilityTracker availability, Func<bool> isDirect, ILogger log)
    {
        try
        {
            Run(() => WaitForSpareTime(lifecycle, availability), isDirect);
        }
        // An unhandled exception would end the application's process.
        catch (Exception e)
        {
            InstanceLogMessages.WarmUpFailed(log, e);
        }
    }
}
