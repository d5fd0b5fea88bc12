using System.Collections.Frozen;
using System.Reflection;
using Coordinator.Grains;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Server.Hosts;
using Npgsql;

namespace Coordinator.Server.Instances.WarmUp;

/// <summary>
/// Compiles the code that an instance needs to become the primary instance. A standby has never run that code, and
/// compiling it during the first takeover can take so long on a busy machine that healthy sessions expire.
/// </summary>
/// <remarks>
/// Invariants: the warm-up runs at most once in a process, and nothing waits for it. It uses neither the database nor
/// the thread pool, and it logs only its own failure.
/// </remarks>
internal static class TakeoverWarmUp
{
    // Npgsql's internal types. If a version renames them, the warm-up only compiles less.
    private const string ArrayResolver = "Npgsql.Internal.ResolverFactories.AdoTypeInfoResolverFactory+ArrayResolver";
    private const string Mappings = "Npgsql.Internal.TypeInfoMappingCollection";

    /// <summary>The types that a takeover refers to, but that serve data loss, larger groups or logging.</summary>
    private static readonly FrozenSet<Type> Unused =
        [typeof(StorageRenewal), typeof(RenewedRows), typeof(EnvelopeCodec), typeof(PeerSender), typeof(HostLog), typeof(StorageLog), typeof(OrleansLog)];

    private static int _isStarted;

    /// <summary>Starts the warm-up on a background thread, unless it has been started before.</summary>
    public static void Start(ILogger log)
    {
        if (Interlocked.Exchange(ref _isStarted, 1) == 0)
            new Thread(() => Run(log)) { IsBackground = true, Name = "Coordinator warm-up" }.UnsafeStart();
    }

    /// <summary>Runs the warm-up on the calling thread.</summary>
    /// <returns>The methods that were compiled without being run.</returns>
    internal static IReadOnlySet<MethodBase> Run()
    {
        ReplicaRehearsal.Run(new ServerOptions { DataFolder = "", DurabilityMarker = new(), Interfaces = new(), Peers = 1, IsCompact = true }.Replica);
        Precompiler compiler = new(IsFollowed);
        compiler.Compile(typeof(SiloPoller), nameof(SiloPoller.CheckExitAsync));
        compiler.Compile(typeof(PeerPlacementDirector), nameof(PeerPlacementDirector.OnAddActivation));
        compiler.Compile(typeof(RaftPeerGrain), nameof(RaftPeerGrain.OnActivateAsync));
        foreach (Type marker in (Type[])[
            typeof(RenewableDurabilityMarker), typeof(OriginDurabilityMarker), typeof(TableDurabilityMarker), typeof(DurabilityMarkerFile)])
        {
            compiler.Compile(marker, nameof(IDurabilityMarker.ReadAsync));
            compiler.Compile(marker, nameof(IDurabilityMarker.WriteAsync));
        }
        // The first write has the process's first array parameter, for which Npgsql registers all of its array types.
        if (typeof(NpgsqlConnection).Assembly.GetType(ArrayResolver) is { } arrays)
            compiler.Compile(arrays, "AddMappings");
        return compiler.Found;
    }

    private static bool IsFollowed(Type type) => type.FullName == Mappings
        || ((type.Assembly == typeof(PeerDatabase).Assembly || type.Assembly == typeof(HostedPeer).Assembly) && !Unused.Contains(type));

    private static void Run(ILogger log)
    {
        try
        {
            Run();
        }
        // An unhandled exception would end the application's process.
        catch (Exception e)
        {
            InstanceLog.WarmUpFailed(log, e);
        }
    }
}
