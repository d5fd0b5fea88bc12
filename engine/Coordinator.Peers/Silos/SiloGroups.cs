using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// All groups of the cluster in one silo, over one database and one set of links. Invariants: there are as many as the
/// cluster was founded with, by their numbers (rule 21); all were founded together or none (rule 1).
/// </summary>
public sealed partial class SiloGroups : IAsyncDisposable
{
    /// <summary>Groups that are loaded at a time: enough to keep a database busy, and not to bury it.</summary>
    private const int LoadsMax = 32;

    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private int _disposed;

    private SiloGroups(
        PeerDatabase database, SiloGroupOptions options, ClusterTransport? transport, TimeProvider time, ILogger log)
    {
        Storage = database;
        Options = options;
        SecretKey = options.SecretKey;
        Hosted = new HostedGroups(options.Groups, time, log);
        _time = time;
        _log = log;
        _transport = transport;
        Groups = [.. Enumerable.Range(0, options.Groups).Select(group => new SiloGroup(group, this, transport, time, log))];
        Hosted.SetGroups(Groups.Select(group => group.Hosted));
        if (options.Witness.TrustStorage)
            HostLog.StorageTrusted(log);
        if (transport is null)
            return;
        // What the silos ask each other about the cluster as a whole may go through any group.
        Founding = new ClusterFounding(database, options, Groups[0].Others!, time, log);
        _publisher = new SiloStatusPublisher(this, transport.Tell, time);
        Hosted.OnGroupChanged = _publisher.GroupChanged;
    }

    public Guid ClusterId { get; private set; }

    /// <summary>By their numbers.</summary>
    public IReadOnlyList<SiloGroup> Groups { get; }

    /// <summary>The gateways of the groups, by group number.</summary>
    public IReadOnlyList<GroupGateway> Gateways => Hosted.Gateways;

    /// <summary>Whether a linearizable request to any group would be served now.</summary>
    public bool IsReady => Hosted.IsReady;

    /// <summary>What the last check of the database found.</summary>
    public DatabaseHealth Database => Storage.Health;

    internal PeerDatabase Storage { get; }

    internal SiloGroupOptions Options { get; }

    /// <summary>The id of the key that this silo encrypts secret values with; 0: none.</summary>
    internal uint SecretKey { get; private set; }

    /// <summary>The part that is the same in every host.</summary>
    internal HostedGroups Hosted { get; }

    /// <summary>Null: the embedded host.</summary>
    internal ClusterFounding? Founding { get; }

    /// <summary>What people are told of this silo. Not changed by anyone any more.</summary>
    internal SiloReport Report { get; private set; } = new() { Program = ProgramVersion.Number };

    /// <summary>Whether all peers that the database has run here: a member of this silo's that does not is lost.</summary>
    internal bool AllRun { get; private set; }

    public SiloGroup this[int group] => Groups[group];

    /// <summary>The embedded host's: opens the database, founds the groups if it is new, and activates all peers.</summary>
    /// <exception cref="GroupStartException">Stored peers cannot be activated; the message says which and why.</exception>
    /// <exception cref="DatabaseRefusedException">The database's settings, version or schema are refused.</exception>
    public static async Task<SiloGroups> StartAsync(
        SiloGroupOptions options, TimeProvider time, ILoggerFactory logs, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(options);
        ILogger log = logs.CreateLogger<SiloGroup>();
        PeerDatabase database = await PeerDatabase.OpenAsync(options.Database, time, logs, cancellationToken);
        var groups = new SiloGroups(database, options, transport: null, time, log);
        try
        {
            StoredCluster cluster = await EmbeddedFounding.ReadOrBootstrapAsync(options, database, log, cancellationToken);
            groups.ClusterId = cluster.ClusterId;
            await groups.RunStoredAsync(cluster.Peers, cancellationToken);
            foreach (SiloGroup group in groups.Groups)
                group.Hosted.BeginElection();
            return groups;
        }
        catch
        {
            await groups.DisposeAsync();
            throw;
        }
    }

    /// <summary>From now on this silo encrypts secret values with another key: the others hear of it.</summary>
    internal void RenewSecretKey(uint id)
    {
        SecretKey = id;
        PublishNow();
    }

    /// <summary>Stops the peers, then lets go of the database. Open requests end with what is known of them.</summary>
    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _disposed, 1) != 0)
            return;
        // In a cluster it was written down before leadership was handed over.
        if (_transport is null)
            await Task.WhenAll(Groups.Select(group => group.Hosted.RecordTimeAsync(Options.HandOverTimeout)));
        await Hosted.DisposeAsync();
        if (_publisher is not null)
            await _publisher.DisposeAsync();
        await Task.WhenAll(Groups.Select(group => group.DisposeAsync().AsTask()));
        await Storage.DisposeAsync();
    }

    /// <summary>Limits how much work on groups is done at a time.</summary>
    internal static ParallelOptions Bounded(CancellationToken cancellationToken) =>
        new() { MaxDegreeOfParallelism = LoadsMax, CancellationToken = cancellationToken };

    private async Task RunStoredAsync(IReadOnlyList<StoredPeer> stored, CancellationToken cancellationToken)
    {
        ILookup<int, StoredPeer> peers = stored.ToLookup(peer => peer.Key.Group);
        ILookup<int, PeerAddition> additions =
            (await Storage.ReadAdditionsAsync(cancellationToken)).ToLookup(addition => addition.Key.Group);
        await Parallel.ForEachAsync(Groups, Bounded(cancellationToken), async (group, cancelled) =>
            await group.RunStoredAsync(peers[group.Group], additions[group.Group], cancelled));
        AllRun = true;
        PublishNow();
        HostLog.Activated(_log, Groups.Count, stored.Count);
        Hosted.StartReconciling();
    }
}
