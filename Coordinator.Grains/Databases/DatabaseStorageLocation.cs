using Coordinator.Contracts;
using Coordinator.Grains.Orleans;
using Coordinator.Grains.Storage;
using Coordinator.Peers;
using Coordinator.Peers.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains;

/// <summary>A database as a location for new peers of a group, regardless of which silo runs them.</summary>
/// <remarks>
/// Invariant: with separate databases, each database stores only one peer per group, apart from a peer that is being
/// replaced or has left. A shared database can store any number.
/// </remarks>
internal sealed class DatabaseStorageLocation(
    OrleansGroup group, OrleansGroups silo, string location, PeerDatabase database) : IPeerStorageLocation
{
    public int Group => group.Group;

    public Guid ClusterId => group.ClusterId;

    public string Title => group.TitleOf(location);

    public PeerDatabase Storage => database;

    public bool IsMade(PeerId peer) =>
        group.Hosted.View().Facts.Any(fact => fact.PeerId == peer.Value && fact.Purpose is not null);

    public PeerId? Other(PeerPurpose purpose)
    {
        if (silo.Locations.IsShared)
            return null;
        GroupView view = group.Hosted.View();
        return silo.Locations.PeersAt(Group, location)
            .Where(peer => peer.Value != purpose.Replaces && !view.HasLeft(peer, storageId: null))
            .Select(peer => (PeerId?)peer)
            .FirstOrDefault();
    }

    public Task PrepareAsync(PeerKey key, Guid storageId, CancellationToken cancellationToken) =>
        PeerActivation.PrepareAsync(key, storageId, database, silo.DurabilityMarker, cancellationToken);

    public Task AddAsync(Func<JoiningCluster?, Task> add, CancellationToken cancellationToken) =>
        silo.TakePartAsync(location, database, add, cancellationToken);

    public async Task RunAsync(PeerAddition addition, CancellationToken cancellationToken)
    {
        group.Learn(addition.Key.Peer, location);
        await silo.BeginAsync(addition.Key, cancellationToken);
    }
}
