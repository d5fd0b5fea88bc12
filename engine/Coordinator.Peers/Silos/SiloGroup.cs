using System.Collections.Concurrent;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.Storage;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// One group in a silo of a cluster, or in the embedded host, which has all peers of the group and no other silos.
/// Invariants: a peer runs only on an activation that has committed (rule 2); in a cluster it runs only after most silos
/// have accepted this process as the silo that it claims to be, or the leader's silo has asked for a new peer here (rule
/// 27).
/// </summary>
public sealed partial class SiloGroup : IPeerHost, IAsyncDisposable
{
    private readonly ConcurrentDictionary<PeerId, PeerLoop> _peers = [];
    private readonly CancellationTokenSource _stopping = new();
    private readonly SiloGroups _silo;
    private readonly ClusterTransport? _transport;
    private readonly TimeProvider _time;
    private readonly ILogger _log;
    private readonly PeerMaker _maker;

    internal SiloGroup(int group, SiloGroups silo, ClusterTransport? transport, TimeProvider time, ILogger log)
    {
        Group = group;
        _silo = silo;
        _transport = transport;
        _time = time;
        _log = log;
        OtherSilos? others = transport is null ? null : new OtherSilos(Options.SiloId, Options.Silos, group, transport);
        Hosted = new HostedGroup(group, silo.Hosted, this, others, time, log);
        _maker = new PeerMaker(new SiloStorageLocation(this), log);
    }

    /// <summary>Its number.</summary>
    public int Group { get; }

    public GroupGateway Gateway => Hosted.Gateway;

    /// <summary>The part that is the same in every host.</summary>
    internal HostedGroup Hosted { get; }

    internal Guid ClusterId => _silo.ClusterId;

    internal PeerDatabase Storage => _silo.Storage;

    internal SiloGroupOptions Options => _silo.Options;

    /// <summary>Null: the embedded host.</summary>
    internal ClusterFounding? Founding => _silo.Founding;

    /// <summary>Null: there are none, all peers are here.</summary>
    internal OtherSilos? Others => Hosted.Others;

    internal IReadOnlyList<PeerLoop> Peers => Hosted.Peers;

    /// <summary>Whether all peers that the database has run here. A member of this silo that does not is lost.</summary>
    internal bool AllRun => _silo.AllRun;

    /// <summary>Stops the peers. Open requests end with what is known of them. Called once.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await Hosted.DisposeAsync();
        await Task.WhenAll(_peers.Values.Select(peer => peer.DisposeAsync().AsTask()));
    }

    /// <summary>Null: it does not run here.</summary>
    internal PeerLoop? Find(PeerId peer) => _peers.GetValueOrDefault(peer);

    /// <summary>Takes a stored peer over and begins to run it.</summary>
    /// <param name="addition">What it was added for; null: it is one of the first.</param>
    internal async Task RunPeerAsync(
        PeerKey key, Guid storageId, PeerAddition? addition, CancellationToken cancellationToken)
    {
        bool isShared = Others is null;
        ActivatedPeer activated = await PeerActivation.ActivateAsync(
            key, storageId, Storage, Options.Witness with { IsShared = isShared }, Options.SiloId,
            Options.ActivationTimeout, _time, _log, cancellationToken);
        var peer = new PeerLoop(
            PeerActivation.Seeded(Options.Replica, isShared), activated, Storage, Options.SiloId, Deliver,
            Gateway.SessionEnded, Gateway.LeadershipChanged, _time, _log)
        {
            Addition = addition?.StorageId == activated.Loaded.StorageId ? addition : null,
            TurnEnded = Hosted.PeerStatusChanged,
            RenewsStorage = Options.Witness.Renews,
        };
        _peers.TryAdd(key.Peer, peer);
        AttachPeers();
        // After it is listed: only listed peers hear that the silo of the first one is lost.
        LeaveFirstElection(peer);
    }

    /// <summary>Takes over all that the database has of this group.</summary>
    internal async Task RunStoredAsync(
        IEnumerable<StoredPeer> stored, IEnumerable<PeerAddition> additions, CancellationToken cancellationToken)
    {
        foreach (StoredPeer peer in stored)
        {
            PeerAddition? addition = additions.FirstOrDefault(
                one => one.Key == peer.Key && one.StorageId == peer.StorageId);
            await RunPeerAsync(peer.Key, peer.StorageId, addition, cancellationToken);
        }
    }

    /// <summary>Records what a peer that already runs was added for.</summary>
    internal void Describe(PeerLoop peer, PeerAddition addition)
    {
        peer.Addition = addition;
        Hosted.Changed();
    }

    private void AttachPeers()
    {
        Hosted.Attach(() => _peers.Values);
        _silo.PublishNow();
    }

    /// <summary>
    /// To a peer in this process through its inbox, to any other over the link with its silo. A message that cannot be
    /// delivered is lost.
    /// </summary>
    private void Deliver(Envelope envelope)
    {
        if (_peers.TryGetValue(envelope.To, out PeerLoop? peer))
            peer.TryPost(envelope);
        else if (_transport is not null && SiloOf(envelope) is { } silo && silo != Options.SiloId)
            _transport.Send(silo, envelope);
    }

    /// <summary>
    /// As the sender's membership lists it. A new peer has no membership yet and goes by what the silos report.
    /// </summary>
    private string? SiloOf(Envelope envelope) =>
        Find(envelope.From)?.Status.Membership.Find(envelope.To)?.Silo ?? Others?.SiloOf(envelope.To);
}
