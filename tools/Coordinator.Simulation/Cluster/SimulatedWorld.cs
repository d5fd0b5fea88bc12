using Coordinator.Raft;
using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Invariants;
using Coordinator.Simulation.Network;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Cluster;

/// <summary>All components of one simulation run.</summary>
internal sealed class SimulatedWorld
{
    private const long FirstUnixMs = 1_700_000_000_000;

    public required Scenario Scenario { get; init; }

    public required PlantedBug Bug { get; init; }

    public required EventQueue Events { get; init; }

    public required Trace Trace { get; init; }

    public required CoverageCounter Coverage { get; init; }

    /// <summary>The random stream for scheduling delays.</summary>
    public required Prng Scheduling { get; init; }

    public required SimulatedNetwork Network { get; init; }

    public required InvariantSet Invariants { get; set; }

    /// <summary>
    /// All peers, including those that have left, ordered by ID. Network position i belongs to peer i + 1.
    /// </summary>
    public List<SimulatedPeer> Peers { get; } = [];

    public List<SimulatedDatabase> Databases { get; } = [];

    public List<SimulatedClient> Clients { get; } = [];

    public SimulatedMembershipOperator Operator { get; set; } = null!;

    public UpgradeConfirmer Upgrade { get; set; } = null!;

    /// <summary>The source of access policies, or <see langword="null"/> if the scenario has no guests.</summary>
    public AccessPolicyAdministrator? Access { get; set; }

    /// <summary>The job deployments, or <see langword="null"/> if the scenario has no jobs.</summary>
    public JobDeployments? Jobs { get; set; }

    /// <summary>The true wall-clock time.</summary>
    public long UnixMs => FirstUnixMs + (Events.NowUs / 1000);

    /// <summary>
    /// The links between silos, or <see langword="null"/> for a host that has no links and does not report silo
    /// failures.
    /// </summary>
    public SiloLinks? Links { get; set; }

    /// <summary>
    /// Whether the old and new processes of the peers form two separate networks. Old processes communicate only with
    /// old processes, and new processes only with new ones. This simulates a split hosting cluster in which each half
    /// considers the other half dead.
    /// </summary>
    public bool IsSplitByAge { get; set; }

    /// <summary>
    /// A one-time callback for the next snapshot that a leader sends. It receives the sender and the recipient.
    /// </summary>
    public Action<SimulatedPeerProcess, SimulatedPeer>? SnapshotSent { get; set; }

    /// <summary>Returns a peer, or <see langword="null"/> if it does not exist yet.</summary>
    public SimulatedPeer? PeerOf(PeerId id) => id.Value <= Peers.Count ? Peers[(int)id.Value - 1] : null;

    /// <summary>
    /// Returns the group's current members, according to the latest entry that any replica has applied.
    /// </summary>
    public List<SimulatedPeer> Members() => [.. Invariants.Membership.Peers.Select(member => PeerOf(member.Id)!)];

    /// <summary>Returns the leader with the highest term, or <see langword="null"/> if there is no leader.</summary>
    public SimulatedPeer? Leader() => Members().Where(peer => peer.Newest is { IsLeader: true })
        .MaxBy(peer => peer.Newest!.Machine!.Raft.Term);

    /// <summary>Whether the network has room for another peer.</summary>
    public bool HasPlace => Peers.Count < Scenario.MaxPeers;

    /// <summary>
    /// Returns whether a peer is a member with intact storage. Such a peer must be fully caught up at the end of the
    /// run.
    /// </summary>
    public bool IsIntactMember(SimulatedPeer peer) => !peer.IsLost && Invariants.Membership.ConfState.Contains(peer.Id);

    public int PlaceOfClient(int client) => Scenario.MaxPeers + client;
}
