using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// What differs between the hosts of a <see cref="HostedGroup"/>: where its peers are stored, and how a new one is made
/// there. A <i>location</i> is where a peer is stored for good, by the name in its membership record: a silo with a
/// database of its own, or, where every silo reaches every database, the database.
/// </summary>
internal interface IPeerHost
{
    Guid ClusterId { get; }

    /// <summary>The caller that the group's own commands name in the log.</summary>
    string Caller { get; }

    /// <summary>All peers are stored in one database and run in this process.</summary>
    bool IsAlone { get; }

    TimeSpan LeaderTimeout { get; }

    /// <summary>How long a voter must have been lost before it is replaced automatically; null: never.</summary>
    TimeSpan? ReplaceLostAfter { get; }

    /// <summary>
    /// Whether this silo, since its start, has yet to take up its part: a peer runs less than before the silo was stopped. To stop another silo
    /// now could cost the group its quorum.
    /// </summary>
    bool AwaitsPeers(GroupView view);

    /// <summary>How many faults acknowledged writes survive; null: not known now.</summary>
    Durability? GetDurability();

    /// <summary>The result of the last check of the database.</summary>
    DatabaseHealth GetDatabaseHealth();

    /// <summary>Of the other silos that are reached, with a peer or without.</summary>
    IReadOnlyList<SiloLevel> GetSupportedLevels();

    /// <summary>Of the other silos that are reached, those that encrypt secret values.</summary>
    IReadOnlyList<SiloSecretKey> GetSecretKeys();

    /// <summary>The location of a peer that runs here, or that another silo has reported.</summary>
    string LocationOf(PeerId peer);

    /// <summary>What people call the location.</summary>
    string TitleOf(string location);

    /// <summary>Where a new peer is made if the request names no location; empty: nowhere.</summary>
    string DefaultLocation(GroupMembership membership, PeerId replaced);

    /// <summary>Why no peer can be made there now; null: one can.</summary>
    ClusterAnswer? WhyUnusable(string location);

    /// <summary>Calls <see cref="PeerMaker"/> at the location, which may be another silo.</summary>
    Task<PeerMade> MakeAsync(string location, PeerId id, PeerPurpose purpose, CancellationToken cancellationToken);

    /// <summary>
    /// Whether nothing is stored any more of a member that no silo reports. Null: that cannot be found out now, and nothing
    /// will report it later.
    /// </summary>
    ValueTask<bool?> IsMissingAsync(PeerRecord peer, CancellationToken cancellationToken);

    /// <summary>What people are told of a member that no silo reports. Does not block.</summary>
    AbsentPeer DescribeAbsent(MemberFact member);

    /// <summary>Stops a peer here that has left the group, and whose rows are deleted.</summary>
    Task ReleasePeerAsync(PeerLoop peer, CancellationToken cancellationToken);

    /// <summary>Called at the beginning of each pass of the <see cref="MembershipReconciler"/>.</summary>
    void BeforeReconciling(GroupView view);
}

/// <param name="Key">The id of the key that the silo encrypts with.</param>
internal readonly record struct SiloSecretKey(string Silo, uint Key);
