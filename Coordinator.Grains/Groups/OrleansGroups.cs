using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>All groups of the cluster in one silo of an Orleans cluster.</summary>
/// <remarks>
/// Invariants: the number of groups is the one that the cluster was bootstrapped with (safety rule 21). Periodic work
/// is done once for all groups.
/// </remarks>
public sealed class OrleansGroups : IAsyncDisposable
{
    /// <summary>The name of the grain directory and the grain storage in the Orleans configuration.</summary>
    public const string ProviderName = "coordinator";

    /// <summary>The maximum number of peers per database that are loaded or activated concurrently.</summary>
    internal const int MaxLoads = 32;

    private readonly PeerDatabases _databases;
    private readonly DurabilityMarkerTable? _durabilityMarkers;
    private readonly DurabilityMarkerCopies? _markerCopies;
    private readonly DatabaseOwnership _ownership;
    private readonly IGrainFactory _grains;
    private readonly ILogger _log;
    private readonly OrleansBootstrap _bootstrap;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource<Guid> _bootstrapped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private PeerSupervisor? _supervisor;
    private Task _running = Task.CompletedTask;
    private int _isDisposed;

    internal OrleansGroups(
        OrleansGroupOptions options, DatabaseOwnership ownership, PeerStorageLocations locations, IGrainFactory grains, ILocalSiloDetails silo,
        ILoggerFactory logs)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(silo);
        options.Validate();
        Options = options;
        Address = silo.SiloAddress;
        Owner = $"{silo.Name} {silo.SiloAddress.ToParsableString()}";
        _grains = grains;
        _ownership = ownership;
        _log = logs.CreateLogger<OrleansGroups>();
        Locations = locations;
        PeerDatabaseOptions markers =
            new() { ConnectionString = options.ConnectionString, AllowFsyncOff = options.AllowFsyncOff, IsCompact = options.IsCompact };
        if (!Locations.IsShared)
            _markerCopies = new DurabilityMarkerCopies(options, Time, _log);
        else
            _durabilityMarkers = new DurabilityMarkerTable(markers with { DataSource = options.DataSource }, isOnSameServer: true, Time, _log);
        _databases = new PeerDatabases(options, Locations, SharedConnections, Time, logs, _log);
        DurabilityMarker = new WitnessOptions
        {
            TrustStorage = options.TrustStorage,
            AcceptsReset = options.AcceptsReset,
            IsShared = Locations.IsShared,
            Renews = options.RenewsStorage,
            Memory = options.StorageMemory ?? new(),
            Folder = options.WitnessFolder,
            Rows = _markerCopies is not null ? _markerCopies.Of : SharedMarker,
            HasPromisesAsync = _markerCopies is null ? null : _markerCopies.HasPromisesAsync,
        };
        if (options.TrustStorage)
            HostLog.StorageTrusted(_log);
        Hosted = new HostedGroups(options.Groups, Time, _log);
        Task<IReadOnlyList<RemoteClusterReport>> AskOthersAsync(CancellationToken cancelled) => _supervisor!.AskOthersAsync(cancelled);
        var notice = new BootstrapNotice(Hosted.Notice, _log);
        _bootstrap = new OrleansBootstrap(
            _databases, Locations, Options, new OrleansRestore(options.Restore, AskOthersAsync, notice),
            new OneCluster(AskOthersAsync, notice, Time), DurabilityMarker, Time, _log);
        PeerGrains = new PeerGrains(grains, LoopOf, CanAddress, _log);
        PeerStorage storage = new(_databases, Locations, _bootstrap, Founded, ownership, DurabilityMarker, Owner, Time, _log);
        Tombstones = new PeerTombstones(Time);
        Groups = [.. Enumerable.Range(0, options.Groups).Select(group => new OrleansGroup(group, this, PeerGrains, storage, _log))];
        Hosted.SetGroups(Groups.Select(group => group.Hosted));
        RemotePeers = new RemotePeerReports(this);
        Abilities = new SiloAbilities(Address, OwnLimits, RemotePeers, Groups, _databases, Locations);
        LocalPeers = new LocalPeerReports(this);
        Names = new SiloNames(this, silo.Name);
    }

    /// <summary>
    /// The gateways, indexed by group number. Each serves requests on any silo, regardless of where the leader is.
    /// </summary>
    public IReadOnlyList<GroupGateway> Gateways => Hosted.Gateways;

    /// <summary>Whether every group can serve linearizable requests now.</summary>
    public bool IsReady => Founded.IsCompletedSuccessfully && Hosted.IsReady;

    /// <summary>
    /// Completes with the cluster ID when the groups have been found or bootstrapped. It fails only if this silo cannot
    /// run the groups.
    /// </summary>
    public Task<Guid> Founded => _bootstrapped.Task;

    /// <summary>The groups, indexed by group number.</summary>
    internal IReadOnlyList<OrleansGroup> Groups { get; }

    internal OrleansGroupOptions Options { get; }

    internal PeerStorageLocations Locations { get; }

    /// <summary>
    /// The durability marker options. If possible, the markers are stored in a location that every silo can reach,
    /// because peers move between silos.
    /// </summary>
    internal WitnessOptions DurabilityMarker { get; }

    /// <summary>The host-independent part of the groups.</summary>
    internal HostedGroups Hosted { get; }

    /// <summary>The connections to the shared database, or null if each peer has its own database.</summary>
    internal DatabaseConnections? SharedConnections => _durabilityMarkers?.Connections;

    internal RemotePeerReports RemotePeers { get; }

    internal LocalPeerReports LocalPeers { get; }

    internal SiloNames Names { get; }

    internal SiloAbilities Abilities { get; }

    internal PeerGrains PeerGrains { get; }

    internal PeerTombstones Tombstones { get; }

    internal ForwardedCalls Forwarded { get; } = new();

    internal TimeProvider Time { get; } = TimeProvider.System;

    internal SiloAddress Address { get; }

    /// <summary>The name that identifies this silo in the rows of the peers that it runs.</summary>
    internal string Owner { get; }

    internal bool IsStopping => PeerGrains.IsStopping;

    /// <summary>The cluster ID. Read it only after <see cref="Founded"/> has completed.</summary>
    internal Guid ClusterId => Founded.Result;

    /// <inheritdoc cref="OrleansBootstrap.Found"/>
    internal ByteString? FoundCluster => _bootstrap.Found;

    /// <summary>Stops the remaining local peers and then closes the databases.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        await _stopping.CancelAsync();
        await _running;
        _bootstrapped.TrySetCanceled();
        await Hosted.DisposeAsync();
        await Task.WhenAll(Groups.Select(group => group.DisposeAsync().AsTask()));
        await _databases.DisposeAsync();
        if (_durabilityMarkers is not null)
            await _durabilityMarkers.DisposeAsync();
        if (_markerCopies is not null)
            await _markerCopies.DisposeAsync();
    }

    /// <summary>
    /// Loads the existing groups or bootstraps new ones, and keeps their peers running until the silo stops.
    /// </summary>
    internal void Start(PeerSupervisor supervisor, PeerBalancer balancer)
    {
        _supervisor = supervisor;
        _running = Task.Run(() => RunAsync(supervisor, balancer));
    }

    /// <summary>
    /// Returns the peer's group, or <see langword="null"/> if the group number or peer ID is invalid.
    /// </summary>
    internal OrleansGroup? Find(PeerKey key) =>
        (uint)key.Group < (uint)Groups.Count && key.Peer.Value > 0 ? Groups[key.Group] : null;

    internal void LogOtherCluster(SiloAddress other, Guid clusterId) =>
        OrleansLog.OtherClusterRuns(_log, other.ToString(), clusterId, ClusterId);

    internal bool IsHere(PeerKey key) => Groups[key.Group].FindHosted(key.Peer) is not null;

    /// <inheritdoc cref="PeerSupervisor.Hurry"/>
    internal void Hurry() => _supervisor?.Hurry();

    /// <summary>Closes the connections that only peers need, if this silo is compact and runs no peer.</summary>
    internal Task CloseIdleConnectionsAsync() =>
        Options.IsCompact && !IsStopping && Groups.All(group => group.Peers.Count == 0) && _databases.Find("") is { } database
            ? database.CloseIdleAsync()
            : Task.CompletedTask;

    /// <summary>
    /// Returns the database at the location, or <see langword="null"/> if the database does not belong to this cluster
    /// or this silo has not connected to it yet.
    /// </summary>
    internal PeerDatabase? DatabaseAt(string location) => _bootstrap.IsSettled(location) ? _databases.Find(location) : null;

    /// <summary>Returns the combined health of all databases. A problem in any database is reported.</summary>
    internal DatabaseHealth Health() => _databases.Health();

    /// <summary>The ID of the key with which this silo encrypts secret values, or 0 if there is none.</summary>
    internal uint SecretKey { get; set; }

    /// <inheritdoc cref="SiloFacts.StreamGreeting"/>
    internal ByteString StreamGreeting { get; set; } = ByteString.Empty;

    /// <summary>
    /// Adds this silo's feature level, encryption key ID, unreachable databases and temporarily blocked peers to its
    /// status report. Other silos need this information before they place a peer on this silo or trust the data that
    /// this silo writes.
    /// </summary>
    internal void AddLimits(SiloFacts facts)
    {
        facts.SupportedLevel = Options.Replica.SupportedLevel;
        facts.SecretKey = SecretKey;
        facts.StreamGreeting = StreamGreeting;
        facts.Unreached.Add(_databases.FindUnreached());
        facts.LocalDatabases.Add(_databases.FindLocal());
        facts.Avoid.Add(Tombstones.Standing().Select(key => PeerStorageLocations.KeyOf(key.Group, key.Peer)));
    }

    private SiloFacts? OwnLimits()
    {
        if (!Founded.IsCompletedSuccessfully)
            return null;
        var own = new SiloFacts();
        AddLimits(own);
        return own;
    }

    private IDurabilityMarker SharedMarker(PeerKey key, Guid storageId) => Options.RenewsStorage
        ? new RenewableDurabilityMarker(_durabilityMarkers!, key, storageId, Options.WitnessFolder, _log)
        : new OriginDurabilityMarker(_durabilityMarkers!, key, storageId, Options.WitnessFolder, _log);

    /// <summary>Searches the databases for a peer whose location is unknown.</summary>
    internal async Task SearchDatabasesAsync(PeerKey key)
    {
        await Founded;
        await _bootstrap.LearnStoredAsync(key, _stopping.Token);
    }

    /// <summary>
    /// Transfers the leadership of all groups that this silo leads, and stops the local peers. Call this method while
    /// the other silos are still reachable (safety rule 26).
    /// </summary>
    internal async Task StopPeersAsync()
    {
        Task drained = PeerGrains.StopAsync();
        foreach (OrleansGroup group in Groups)
            group.PublishStopping();
        await Task.WhenAll(Groups.Select(group => group.StopPeersAsync()).Append(drained));
        // Stop the peers again, because the grain calls that just completed may have activated more of them.
        await Task.WhenAll(Groups.Select(group => group.StopPeersAsync()));
    }

    private async Task RunAsync(PeerSupervisor supervisor, PeerBalancer balancer)
    {
        using CancellationTokenSource ended = new();
        Task owning = _ownership.RunAsync(Hosted.Notice, ended.Token);
        try
        {
            await _ownership.Owned.WaitAsync(_stopping.Token);
            _bootstrapped.TrySetResult(await _bootstrap.SettleAsync(_stopping.Token));
            var catalogue = new GroupCataloguePublisher(Groups, PeerGrains, Options.Membership, _grains, Time, _log);
            Hosted.StartReconciling();
            Hosted.StartBalancing(new LeaderBalancerContext(
                Address.ToString(), Options.SpreadInterval,
                () => RemotePeers.AvailableSilos().Append(Address).Select(silo => silo.ToString()),
                (group, member) => Groups[group.Number].FindSilo(new PeerId(member.PeerId))?.ToString()));
            await Task.WhenAll(
                supervisor.RunAsync(_stopping.Token), supervisor.CheckForwardedAsync(_stopping.Token), supervisor.FollowMembershipAsync(_stopping.Token),
                balancer.RunAsync(_stopping.Token), catalogue.RunAsync(_stopping.Token),
                _bootstrap.FollowAsync(_stopping.Token),
                Options.Membership is { } store
                    ? new MembershipMaintenance(store, Gateways[0], DatabaseAt, _log).RunAsync(_stopping.Token)
                    : Task.CompletedTask);
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The silo is stopping.
        }
        catch (Exception e)
        {
            OrleansLog.GroupNotOpened(_log, e.Message, e is GroupStartException ? null : e);
            Hosted.Notice(e.Message);
            _bootstrapped.TrySetException(e);
        }
        await ended.CancelAsync();
        await owning;
    }

    /// <summary>
    /// Returns whether a call to the peer can succeed. An inactive peer cannot be activated while the database with its
    /// directory row is unavailable, and Orleans would log every attempt.
    /// </summary>
    private bool CanAddress(PeerKey key) =>
        Options.Membership is not { HasMoved: true } store || Groups[key.Group].RunsElsewhere(key.Peer) || store.Find(Locations.Find(key))?.Problem is null;

    private PeerLoop? LoopOf(PeerKey key) => Find(key)?.FindHosted(key.Peer)?.Loop;
}
