using System.Collections.Concurrent;
using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.Storage;
using Google.Protobuf;
using Microsoft.Extensions.Logging;
using Npgsql;
using Orleans;
using Orleans.Runtime;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// All groups of the cluster in one silo of an Orleans cluster. Invariants: there are as many as the cluster was founded
/// with, by their numbers (rule 21); periodic work is done once for all of them.
/// </summary>
public sealed class OrleansGroups : IAsyncDisposable
{
    /// <summary>The name of the grain directory and of the grain storage in the configuration of Orleans.</summary>
    public const string ProviderName = "coordinator";

    /// <summary>How many peers of a database are loaded, or asked to become active, at a time.</summary>
    internal const int LoadsMax = 32;

    private static readonly TimeSpan SearchAgain = TimeSpan.FromSeconds(1);

    private readonly PeerDatabases _databases;
    private readonly WitnessTable? _witnesses;
    private readonly PeerSender _sender;
    private readonly IGrainFactory _grains;

    /// <summary>To make a reference takes reflection, which costs more than a call.</summary>
    private readonly ConcurrentDictionary<PeerKey, IRaftPeerGrain> _peerGrains = new();
    private readonly ILogger _log;
    private readonly ConcurrentDictionary<PeerDatabase, SemaphoreSlim> _loads = new();
    private readonly SemaphoreSlim _takingPart = new(1, 1);
    private readonly OpenCalls _calls = new();
    private readonly OrleansFounding _founding;
    private readonly CancellationTokenSource _stopping = new();
    private readonly TaskCompletionSource<Guid> _founded = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private PeerSupervisor? _lookout;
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
        _databases = new PeerDatabases(options, Locations, Time, logs, _log);
        // In a database that all peers share, the table would go back in time together with them: there files are used.
        _witnesses = !Locations.IsShared ? new WitnessTable(options.ConnectionString, Time, _log)
            : options.RenewsStorage ? new WitnessTable(
                new PeerDatabaseOptions { ConnectionString = options.ConnectionString, DataSource = options.DataSource }, isOfItsOwnServer: true, Time, _log)
            : null;
        Witness = new WitnessOptions
        {
            TrustStorage = options.TrustStorage,
            IsShared = Locations.IsShared,
            Renews = options.RenewsStorage,
            Folder = Locations.IsShared ? options.WitnessFolder : null,
            Rows = _witnesses is { } table ? options.RenewsStorage ? Renewable : table.Of : null,
            KnowPromisesAsync = !Locations.IsShared ? _witnesses!.KnowPromisesAsync : null,
        };
        if (options.TrustStorage)
            HostLog.StorageTrusted(_log);
        Hosted = new HostedGroups(options.Groups, Time, _log);
        Task<IReadOnlyList<FoundElsewhere>> AskOthersAsync(CancellationToken cancelled) => _lookout!.AskOthersAsync(cancelled);
        var notice = new FoundingNotice(Hosted.Notice, _log);
        _founding = new OrleansFounding(
            _databases, Locations, Options, new OrleansRestore(options.Restore, AskOthersAsync, notice),
            new OneCluster(AskOthersAsync, notice, Time), Witness, Time, _log);
        _sender = new PeerSender(GrainOf, LoopOf, _log);
        Tombstones = new PeerTombstones(Time);
        Groups = [.. Enumerable.Range(0, options.Groups).Select(group => new OrleansGroup(group, this, _log))];
        Hosted.SetGroups(Groups.Select(group => group.Hosted));
        RemotePeers = new RemotePeerReports(this);
        LocalPeers = new LocalPeerReports(this);
        Names = new SiloNames(this, silo.Name);
    }

    /// <summary>The gateways of the groups, by group number. Each serves from any silo, wherever the leader is.</summary>
    public IReadOnlyList<GroupGateway> Gateways => Hosted.Gateways;

    /// <summary>Whether a linearizable request to any group would be served now.</summary>
    public bool IsReady => Founded.IsCompletedSuccessfully && Hosted.IsReady;

    /// <summary>
    /// Completes with the cluster's id when the groups are found or founded; fails only if this silo cannot go on.
    /// </summary>
    public Task<Guid> Founded => _founded.Task;

    /// <summary>By their numbers.</summary>
    internal IReadOnlyList<OrleansGroup> Groups { get; }

    internal OrleansGroupOptions Options { get; }

    internal PeerStorageLocations Locations { get; }

    /// <summary>
    /// Peers move from silo to silo, so the witnesses are kept where every silo reaches them, if possible.
    /// </summary>
    internal WitnessOptions Witness { get; }

    /// <summary>The part that is the same in every host.</summary>
    internal HostedGroups Hosted { get; }

    internal RemotePeerReports RemotePeers { get; }

    internal LocalPeerReports LocalPeers { get; }

    internal SiloNames Names { get; }

    internal PeerTombstones Tombstones { get; }

    internal ForwardedCalls Forwarded { get; } = new();

    internal TimeProvider Time { get; } = TimeProvider.System;

    internal SiloAddress Address { get; }

    /// <summary>The name of this silo in the rows of the peers that it runs.</summary>
    internal string Owner { get; }

    internal bool IsStopping => _isStopping;

    /// <summary>Once it is founded.</summary>
    internal Guid ClusterId => Founded.Result;

    /// <inheritdoc cref="OrleansFounding.Found"/>
    internal ByteString? FoundCluster => _founding.Found;

    /// <summary>Stops the peers that are still here, then lets go of the databases.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return;
        await _stopping.CancelAsync();
        await _running;
        _founded.TrySetCanceled();
        await Hosted.DisposeAsync();
        await Task.WhenAll(Groups.Select(group => group.DisposeAsync().AsTask()));
        await _databases.DisposeAsync();
        if (_witnesses is not null)
            await _witnesses.DisposeAsync();
    }

    /// <summary>Founds or finds the groups, and keeps their peers running, until the silo stops.</summary>
    internal void Start(PeerSupervisor supervisor, PeerBalancer balancer)
    {
        _lookout = supervisor;
        _running = Task.Run(() => RunAsync(supervisor, balancer));
    }

    /// <summary>Null: there is no such group, and can be no such peer.</summary>
    internal OrleansGroup? Find(PeerKey key) =>
        (uint)key.Group < (uint)Groups.Count && key.Peer.Value > 0 ? Groups[key.Group] : null;

    internal void TellOfOther(SiloAddress other, Guid clusterId) =>
        OrleansLog.OtherClusterRuns(_log, other.ToString(), clusterId, ClusterId);

    internal bool IsHere(PeerKey key) => Groups[key.Group].FindHosted(key.Peer) is not null;

    internal IRaftPeerGrain GrainOf(PeerKey key) => _peerGrains.GetOrAdd(
        key, static (peer, grains) => grains.GetGrain<IRaftPeerGrain>(PeerStorageLocations.KeyOf(peer.Group, peer.Peer)), _grains);

    /// <summary>
    /// Activates a peer that is active nowhere, on the silo that the placement chooses: any call of its grain does that.
    /// </summary>
    internal async Task BeginAsync(PeerKey key, CancellationToken cancellationToken)
    {
        try
        {
            await UnlessStoppingAsync(GrainOf(key).BeginAsync).WaitAsync(cancellationToken);
        }
        catch (Exception e) when (!cancellationToken.IsCancellationRequested)
        {
            OrleansLog.PeerNotBegun(_log, key.ToString(), e.Message);
        }
    }

    /// <summary>Makes a call that may activate a grain. A silo that stops leaves that to the others.</summary>
    internal async Task UnlessStoppingAsync(Func<Task> call)
    {
        using OpenCalls.Scope open = _calls.Open();
        if (!_isStopping)
            await call();
    }

    /// <summary>Carries a peer's message to another one, or loses it.</summary>
    internal void Send(Envelope envelope) => _sender.Send(envelope);

    /// <summary>Null: it is no database of this cluster, or has not been reached yet.</summary>
    internal PeerDatabase? DatabaseAt(string location) => _founding.IsSettled(location) ? _databases.Find(location) : null;

    /// <summary>Of all databases together: a problem of one is a problem of all.</summary>
    internal DatabaseHealth Health() => _databases.Health();

    /// <summary>The id of the key that this silo encrypts secret values with; 0: none.</summary>
    internal uint SecretKey { get; set; }

    /// <summary>What other silos have to know before they give this one a peer, or believe what it stores.</summary>
    internal void AddLimits(SiloFacts facts)
    {
        facts.SupportedLevel = Options.Replica.SupportedLevel;
        facts.SecretKey = SecretKey;
        facts.Unreached.Add(_databases.FindUnreached());
        facts.Avoid.Add(Tombstones.Standing().Select(key => PeerStorageLocations.KeyOf(key.Group, key.Peer)));
    }

    /// <summary>Whether the silo belongs to this cluster, as one with other databases or another number of groups does not.</summary>
    internal bool IsOfCluster(SiloAddress host) => LimitsOf(host) is not null;

    /// <summary>Whether the peer could run on that silo now, as far as that silo knows.</summary>
    internal bool CanRun(SiloAddress host, PeerKey key) => AbilityOf(host, key) == PeerAbility.Able;

    /// <inheritdoc cref="PeerAbility"/>
    internal PeerAbility AbilityOf(SiloAddress host, PeerKey key) =>
        PeerAbilities.Of(LimitsOf(host), key, DatabaseOf(key), Groups[key.Group].FeatureLevel);

    /// <summary>Whether this silo reaches the peer's database.</summary>
    internal bool Reaches(PeerKey key) => LimitsOf(Address) is { } limits && !limits.Unreached.Contains(DatabaseOf(key));

    /// <summary>Whether that silo reaches all databases that this one does, and its program applies the levels of all groups.</summary>
    internal bool CanRunNoLess(SiloAddress host) => LimitsOf(host) is { } limits && !limits.Unreached.Except(_databases.FindUnreached()).Any()
        && Groups.All(group => UpgradeReadiness.Applies(limits.SupportedLevel, group.FeatureLevel));

    /// <summary>Null: it is not of this cluster, as far as is known.</summary>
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

    private RenewableWitness Renewable(PeerKey key, Guid storageId) => new(_witnesses!, key, storageId, Options.WitnessFolder, _log);

    /// <summary>As in <see cref="SiloFacts.Unreached"/>.</summary>
    private string DatabaseOf(PeerKey key) => Locations.IsShared ? "" : Locations.Find(key) ?? "";

    /// <summary>Opens the database that stores the peer; waits for it as long as it takes.</summary>
    /// <exception cref="GroupStartException">It is in none of them.</exception>
    internal async Task<PeerDatabase> OpenDatabaseAsync(PeerKey key, CancellationToken cancellationToken)
    {
        await _founded.Task.WaitAsync(cancellationToken);
        while (Locations.Find(key) is null)
        {
            // Another silo has made it, and this one has not heard of it yet.
            bool isEverywhere = await _founding.LearnStoredAsync(key, cancellationToken);
            if (Locations.Find(key) is not null)
                break;
            if (isEverywhere)
                throw new GroupStartException($"Peer {key} is in none of the databases.");
            await Task.Delay(SearchAgain, Time, cancellationToken);
        }
        return await _databases.OpenAsync(Locations.Find(key)!, cancellationToken);
    }

    internal async Task<(ActivatedPeer Peer, PeerAddition? Addition)> LoadAsync(
        PeerKey key, PeerDatabase database, CancellationToken cancellationToken)
    {
        // A silo that takes over many peers at once must not ask a database for all of their logs at once; nor must one that
        // is away hold up the peers of another.
        SemaphoreSlim loads = _loads.GetOrAdd(database, _ => new SemaphoreSlim(LoadsMax));
        await loads.WaitAsync(cancellationToken);
        try
        {
            Guid? storageId = await _databases.StorageIdAsync(key, database, cancellationToken);
            ActivatedPeer activated = await PeerActivation.ActivateAsync(
                key, storageId ?? Guid.Empty, database, Witness, Owner, TimeSpan.MaxValue, Time, _log, cancellationToken);
            IReadOnlyList<PeerAddition> additions = await database.ReadAdditionsAsync(key.Group, cancellationToken);
            return (activated, additions.FirstOrDefault(
                one => one.Key == key && one.StorageId == activated.Loaded.StorageId));
        }
        finally
        {
            loads.Release();
        }
    }

    /// <summary>Adds a peer in a database. The first one also makes the database part of the cluster.</summary>
    internal async Task TakePartAsync(
        string location, PeerDatabase database, Func<JoiningCluster?, Task> add, CancellationToken cancellationToken)
    {
        // Two groups may add their first peers there at the same time.
        await _takingPart.WaitAsync(cancellationToken);
        try
        {
            while (await _founding.JoiningAsync(location, database, cancellationToken) is { } joins)
            {
                try
                {
                    await add(joins);
                    return;
                }
                catch (Exception e) when (e is InvalidOperationException or PostgresException { SqlState: PostgresErrorCodes.UniqueViolation })
                {
                    // Another silo may have been first. If none was, trying again would fail for ever.
                    if (await _founding.JoiningAsync(location, database, cancellationToken) is not null)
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

    /// <summary>Transfers all leaderships that are here, and stops the peers; to be called while the others are reached (rule 26).</summary>
    internal async Task StopPeersAsync()
    {
        _isStopping = true;
        foreach (OrleansGroup group in Groups)
            group.PublishStopping();
        await Task.WhenAll(Groups.Select(group => group.StopPeersAsync()).Append(_calls.DrainAsync(OpenCalls.Patience)));
        // Those that the last calls have activated.
        await Task.WhenAll(Groups.Select(group => group.StopPeersAsync()));
    }

    private async Task RunAsync(PeerSupervisor supervisor, PeerBalancer balancer)
    {
        try
        {
            _founded.TrySetResult(await _founding.SettleAsync(_stopping.Token));
            var catalogue = new GroupCataloguePublisher(this, _grains, _log);
            Hosted.StartReconciling();
            Hosted.StartBalancing(new LeaderBalancerContext(
                Address.ToString(), Options.SpreadInterval,
                () => RemotePeers.AvailableSilos().Append(Address).Select(silo => silo.ToString()),
                (group, member) => Groups[group.Number].FindSilo(new PeerId(member.PeerId))?.ToString()));
            await Task.WhenAll(
                supervisor.RunAsync(_stopping.Token), supervisor.CheckForwardedAsync(_stopping.Token), balancer.RunAsync(_stopping.Token),
                catalogue.RunAsync(_stopping.Token), _founding.FollowAsync(_stopping.Token));
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // The silo stops.
        }
        catch (Exception e)
        {
            OrleansLog.GroupNotOpened(_log, e.Message, e is GroupStartException ? null : e);
            Hosted.Notice(e.Message);
            _founded.TrySetException(e);
        }
    }

    private PeerLoop? LoopOf(PeerKey key) => Find(key)?.FindHosted(key.Peer)?.Loop;
}
