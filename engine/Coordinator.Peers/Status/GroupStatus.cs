using Coordinator.Contracts;
using Coordinator.Replica;

namespace Coordinator.Grains;

/// <summary>What a silo knows of a group.</summary>
/// <param name="LeaderId">0: none known.</param>
public sealed record GroupStatus(
    int Group, long LeaderId, long Term, long CommitIndex, long Revision, int Sessions, IReadOnlyList<PeerStatus> Peers)
{
    /// <summary>Of the voters that have caught up, how many may be lost now with a quorum of them left.</summary>
    public int FailuresTolerated { get; init; }

    /// <summary>In a joint configuration, of the half that is worse off.</summary>
    public int Voters { get; init; }

    /// <summary>Those that are reached from here, run, and do not lag.</summary>
    public int VotersCaughtUp { get; init; }

    /// <summary>Null: no peer that is heard of knows it.</summary>
    public UpgradeStatus? Upgrade { get; init; }

    /// <summary>Since the group was restored, it grants nothing until then; null: it grants, or no leader is heard.</summary>
    public DateTimeOffset? HeldBackUntil { get; init; }

    /// <summary>Null: this silo has no peer and does not know it.</summary>
    public Durability? Durability { get; init; }

    /// <summary>Of this silo, as last checked; null: there is none.</summary>
    public Storage.DatabaseHealth? Database { get; init; }

    /// <summary>Of the cluster, as configured; empty in the embedded host.</summary>
    public IReadOnlyList<SiloStatus> Silos { get; init; } = [];

    /// <summary>Why this silo has no peer, or none that runs; null: it has one.</summary>
    public string? Notice { get; init; }
}

/// <param name="State">"leader", "follower", "candidate", "learner", "comparing", "suspended", "quarantined", "stopped", "lost", "unknown".</param>
/// <param name="Detail">Why, when the state is one of the last six.</param>
public sealed record PeerStatus(
    long PeerId, string State, long Epoch, long Term, long LastIndex, long CommitIndex, long AppliedIndex,
    long SnapshotIndex, string? Detail)
{
    /// <summary>Where it is, in a cluster.</summary>
    public string? Silo { get; init; }

    /// <summary>Where it is stored, in an Orleans cluster, whose peers go from silo to silo.</summary>
    public string? Database { get; init; }

    internal static PeerStatus From(ReplicaStatus status) => new(
        status.Peer.Value,
        status.Service == ServiceState.Running && status.Membership.ConfState.Learners.Contains(status.Peer)
            ? "learner"
            : GroupDescriptions.StateOf(status),
        status.Epoch, status.Term.Value, status.LastIndex, status.CommitIndex, status.AppliedIndex,
        status.SnapshotIndex, status.Detail);
}

/// <param name="Level">The feature level (rule 25).</param>
/// <param name="Possible">What it may be raised to now, by an operator's word.</param>
/// <param name="CanGoBack">The release before this one would serve the group.</param>
public sealed record UpgradeStatus(int Level, int Possible, bool CanGoBack);

/// <param name="Link">"self", "up" or "down".</param>
public sealed record SiloStatus(string SiloId, string Url, string Link)
{
    /// <summary>Where the other silos reach it, in an Orleans cluster.</summary>
    public string? Address { get; init; }

    /// <summary>As another silo has told it; null: it is not reached, has not told any, or is this one.</summary>
    public SiloReport? Report { get; init; }
}
