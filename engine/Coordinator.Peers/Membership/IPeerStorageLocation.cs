using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Grains;

/// <summary>Where new peers of a group can be made: a database, and what runs the peers that are stored in it.</summary>
internal interface IPeerStorageLocation
{
    int Group { get; }

    Guid ClusterId { get; }

    /// <summary>For messages to people, such as "Silo a".</summary>
    string Title { get; }

    PeerDatabase Storage { get; }

    /// <summary>Whether the peer runs and reports what it was added for.</summary>
    bool IsMade(PeerId peer);

    /// <summary>The peer that is stored here and stays, where only one may be; null: none is, or several may be.</summary>
    PeerId? Other(PeerPurpose purpose);

    /// <summary>Called before the rows of the peer are made.</summary>
    Task PrepareAsync(PeerKey key, Guid storageId, CancellationToken cancellationToken);

    /// <param name="add">
    /// Receives what to store together with the peer; null: the database already belongs to the cluster.
    /// </param>
    Task AddAsync(Func<JoiningCluster?, Task> add, CancellationToken cancellationToken);

    /// <summary>Starts a stored peer if it does not run; from then on it reports what it was added for.</summary>
    Task RunAsync(PeerAddition addition, CancellationToken cancellationToken);
}
