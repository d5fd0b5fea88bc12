using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.Storage;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Npgsql;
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

    private static readonly TimeSpan SearchAgain = TimeSpan.FromSeconds(1);

    private readonly PeerDatabases _databases;
    private readonly DurabilityMarkerTable? _durabilityMarkers;
    private readonly DurabilityMarkerCopies? _markerCopies;
    private readonly PeerSender _sender;
    private readonly IGrainFactory _grains;

    /// <summary>Caches grain references, because creating one uses reflection and costs more than a call.</summary>
    private readonly ConcurrentDictionary<PeerKey, IRaftPeerGrain> _peerGrains = new();
    private readonly ILogger _log;
    private readonly ConcurrentDictionary<PeerDatabase, SemaphoreSlim> _loads = new();
    private readonly SemaphoreSlim _takingPart = new(1, 1);
    private readonly OpenCalls _calls = new();
    private readonly OrleansBootstrap _bootstrap;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource<Guid> _bootstrapped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private PeerSupervisor? _supervisor;
    private Task _running = Task.CompletedTask;
    private volatile bool _isStopping;
    private int _isDisposed;

    internal OrleansGroups(
        OrleansGroupOptions options, PeerStorageLocations locations, IGrainFactory grains, ILocalSiloDetails silo, ILoggerFactory logs)
    {
        ArgumentNullException.ThrowIfNull(options);
        ArgumentNullException.ThrowIfNull(silo);
        options.Validate();
        Options = options;
        Address = silo.SiloAddress;
        Owner = $"{silo.Name} {silo.SiloAddress.ToParsableString()}";
        _grains = grains;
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
        _sender = new PeerSender(GrainOf, LoopOf, CanAddress, _log);
        Tombstones = new PeerTombstones(Time);
        Groups = [.. Enumerable.Range(0, options.Groups).Select(group => new OrleansGroup(group, this, _log))];
        Hosted.SetGroups(Groups.Select(group => group.Hosted));
        RemotePeers = new RemotePeerReports(this);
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

    internal PeerTombstones Tombstones { get; }

    internal ForwardedCalls Forwarded { get; } = new();

    internal TimeProvider Time { get; } = TimeProvider.System;

    internal SiloAddress Address { get; }

    /// <summary>The name that identifies this silo in the rows of the peers that it runs.</summary>
    internal string Owner { get; }

    internal bool IsStopping => _isStopping;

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

    internal IRaftPeerGrain GrainOf(PeerKey key) => _peerGrains.GetOrAdd(
        key, static (peer, grains) => grains.GetGrain<IRaftPeerGrain>(PeerStorageLocations.KeyOf(peer.Group, peer.Peer)), _grains);

    /// <summary>
    /// Activates a peer that is not active anywhere by calling its grain. The placement director chooses the silo.
    /// </summary>
    internal async Task BeginAsync(PeerKey key, CancellationToken cancellationToken)
    {
        try
        {
            if (CanAddress(key))
                await UnlessStoppingAsync(GrainOf(key).BeginAsync).WaitAsync(cancellationToken);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            OrleansLog.PeerNotBegun(_log, key.ToString(), e.Message);
        }
    }

    /// <summary>
    /// Makes a call that may activate a grain. The call is skipped if this silo is stopping, in which case the other
    /// silos activate the grain.
    /// </summary>
    internal async Task UnlessStoppingAsync(Func<Task> call)
    {
        using OpenCalls.Scope open = _calls.Open();
        if (!_isStopping)
            await call();
    }

    /// <inheritdoc cref="PeerSupervisor.Hurry"/>
    internal void Hurry() => _supervisor?.Hurry();

    /// <summary>Closes the connections that only peers need, if this silo is compact and runs no peer.</summary>
    internal Task CloseIdleConnectionsAsync() =>
        Options.IsCompact && !_isStopping && Groups.All(group => group.Peers.Count == 0) && _databases.Find("") is { } database
            ? database.CloseIdleAsync()
            : Task.CompletedTask;

    /// <summary>Sends a message from one peer to another on a best-effort basis.</summary>
    internal void Send(Envelope envelope) => _sender.Send(envelope);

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

    /// <summary>
    /// Returns whether the silo belongs to this cluster. A silo with different databases or a different number of
    /// groups does not.
    /// </summary>
    internal bool IsOfCluster(SiloAddress host) => LimitsOf(host) is not null;

    /// <summary>Returns whether the peer can run on the silo now, according to that silo's report.</summary>
    internal bool CanRun(SiloAddress host, PeerKey key) => AbilityOf(host, key) == PeerAbility.Able;

    /// <inheritdoc cref="PeerAbility"/>
    internal PeerAbility AbilityOf(SiloAddress host, PeerKey key) =>
        PeerAbilities.Of(LimitsOf(host), key, DatabaseOf(key), Groups[key.Group].FeatureLevel, host.Equals(Address) || RemotePeers.IsReached(host));

    /// <summary>Returns whether the silo runs on the machine of the peer's database.</summary>
    internal bool IsNextToDatabase(SiloAddress host, PeerKey key) =>
        (host.Equals(Address) ? _databases.FindLocal() : RemotePeers.FactsOf(host)?.LocalDatabases)?.Contains(DatabaseOf(key)) == true;

    /// <summary>
    /// Checks the databases that this silo or another silo cannot reach. A silo without a peer in such a database would
    /// otherwise report an outdated result, and attract a peer that it cannot run either.
    /// </summary>
    internal void CheckUnreachedDatabases()
    {
        IEnumerable<string> reported = RemotePeers.Silos().Where(other => other.IsReached).SelectMany(other => other.Facts.Unreached);
        foreach (string name in reported.Union(_databases.FindUnreached()))
            _databases.Find(name)?.RequestCheck();
    }

    /// <summary>Returns whether this silo can reach the peer's database.</summary>
    internal bool Reaches(PeerKey key) => LimitsOf(Address) is { } limits && !limits.Unreached.Contains(DatabaseOf(key));

    /// <summary>
    /// Returns whether the silo can reach every database that this silo can reach, and supports the feature levels of
    /// all groups.
    /// </summary>
    internal bool IsAtLeastAsCapable(SiloAddress host) => LimitsOf(host) is { } limits && !limits.Unreached.Except(_databases.FindUnreached()).Any()
        && Groups.All(group => UpgradeReadiness.Applies(limits.SupportedLevel, group.FeatureLevel));

    /// <summary>
    /// Returns the silo's report of its feature level, unreachable databases and temporarily blocked peers. Returns
    /// <see langword="null"/> if the silo is not known to belong to this cluster.
    /// </summary>
    private SiloFacts? LimitsOf(SiloAddress host)
    {
        if (!host.Equals(Address))
            return RemotePeers.FactsOf(host);
        if (!Founded.IsCompletedSuccessfully)
            return null;
        var own = new SiloFacts();
        AddLimits(own);
        return own;
    }

    private IDurabilityMarker SharedMarker(PeerKey key, Guid storageId) => Options.RenewsStorage
        ? new RenewableDurabilityMarker(_durabilityMarkers!, key, storageId, Options.WitnessFolder, _log)
        : new OriginDurabilityMarker(_durabilityMarkers!, key, storageId, Options.WitnessFolder, _log);

    /// <summary>
    /// Returns the name of the peer's database in the form that <see cref="SiloFacts.Unreached"/> uses.
    /// </summary>
    private string DatabaseOf(PeerKey key) => Locations.IsShared ? "" : Locations.Find(key) ?? "";

    /// <summary>Searches the databases for a peer whose location is unknown.</summary>
    internal async Task SearchDatabasesAsync(PeerKey key)
    {
        await Founded;
        await _bootstrap.LearnStoredAsync(key, _stopping.Token);
    }

    /// <summary>Opens the database that stores the peer, waiting indefinitely for it.</summary>
    /// <exception cref="GroupStartException">None of the databases contains the peer.</exception>
    internal async Task<PeerDatabase> OpenDatabaseAsync(PeerKey key, CancellationToken cancellationToken)
    {
        await _bootstrapped.Task.WaitAsync(cancellationToken);
        while (Locations.Find(key) is null)
        {
            // Another silo may have created the peer without this silo learning of it yet, so search the databases.
            bool isEverywhere = await _bootstrap.LearnStoredAsync(key, cancellationToken);
            if (Locations.Find(key) is not null)
                break;
            if (isEverywhere)
                throw new GroupStartException($"Peer {key} was not found in any database.");
            await Task.Delay(SearchAgain, Time, cancellationToken);
        }
        return await _databases.OpenAsync(Locations.Find(key)!, cancellationToken);
    }

    internal async Task<(ActivatedPeer Peer, PeerAddition? Addition)> LoadAsync(
        PeerKey key, PeerDatabase database, CancellationToken cancellationToken)
    {
        // Limit concurrent loads, so that a silo that takes over many peers does not overload a database. The limit is
        // per database, so that an unavailable database does not delay the peers of another.
        SemaphoreSlim loads = _loads.GetOrAdd(database, _ => new SemaphoreSlim(MaxLoads));
        await loads.WaitAsync(cancellationToken);
        try
        {
            Guid? storageId = await _databases.StorageIdAsync(key, database, cancellationToken);
            ActivatedPeer activated = await PeerActivation.ActivateAsync(
                key, storageId ?? Guid.Empty, database, DurabilityMarker, Owner, TimeSpan.MaxValue, Time, _log, cancellationToken);
            IReadOnlyList<PeerAddition> additions = await database.ReadAdditionsAsync(key.Group, cancellationToken);
            return (activated, additions.FirstOrDefault(
                one => one.Key == key && one.StorageId == activated.Loaded.StorageId));
        }
        finally
        {
            loads.Release();
        }
    }

    /// <summary>Adds a peer to a database. Adding the first peer also joins the database to the cluster.</summary>
    internal async Task TakePartAsync(
        string location, PeerDatabase database, Func<JoiningCluster?, Task> add, CancellationToken cancellationToken)
    {
        // Two groups can add their first peers to the database concurrently.
        await _takingPart.WaitAsync(cancellationToken);
        try
        {
            while (await _bootstrap.JoiningAsync(location, database, cancellationToken) is { } joins)
            {
                try
                {
                    await add(joins);
                    return;
                }
                catch (Exception e) when (e is InvalidOperationException or PostgresException { SqlState: PostgresErrorCodes.UniqueViolation })
                {
                    // This conflict is expected only if another silo has just added the database to the cluster. If
                    // the database still does not belong to the cluster, rethrow, because every retry would fail in the
                    // same way.
                    if (await _bootstrap.JoiningAsync(location, database, cancellationToken) is not null)
                        throw;
                }
            }
            await add(null);
        }
        finally
        {
            _takingPart.Release();
        }
    }

    /// <summary>
    /// Transfers the leadership of all groups that this silo leads, and stops the local peers. Call this method while
    /// the other silos are still reachable (safety rule 26).
    /// </summary>
    internal async Task StopPeersAsync()
    {
        _isStopping = true;
        foreach (OrleansGroup group in Groups)
            group.PublishStopping();
        await Task.WhenAll(Groups.Select(group => group.StopPeersAsync()).Append(_calls.DrainAsync(OpenCalls.WaitTimeout)));
        // Stop the peers again, because the grain calls that just completed may have activated more of them.
        await Task.WhenAll(Groups.Select(group => group.StopPeersAsync()));
    }

    private async Task RunAsync(PeerSupervisor supervisor, PeerBalancer balancer)
    {
        try
        {
            _bootstrapped.TrySetResult(await _bootstrap.SettleAsync(_stopping.Token));
            var catalogue = new GroupCataloguePublisher(this, _grains, _log);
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
    }

    /// <summary>
    /// Returns whether a call to the peer can succeed. An inactive peer cannot be activated while the database with its
    /// directory row is unavailable, and Orleans would log every attempt.
    /// </summary>
    private bool CanAddress(PeerKey key) =>
        Options.Membership is not { HasMoved: true } store || Groups[key.Group].RunsElsewhere(key.Peer) || store.Find(Locations.Find(key))?.Problem is null;

    private PeerLoop? LoopOf(PeerKey key) => Find(key)?.FindHosted(key.Peer)?.Loop;
}
