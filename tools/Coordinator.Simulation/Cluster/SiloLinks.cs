using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Cluster;

/// <summary>
/// Simulates how silos detect failed links to each other. A process that dies closes its links immediately, and both
/// ends close a link that has been blocked for a while. A follower is always eventually notified when the link to its
/// leader is lost.
/// </summary>
internal sealed class SiloLinks(SimulatedWorld world, Prng random)
{
    private const long LookUs = 250_000;
    private const long DeadAfterUs = 3_000_000;
    private const long CampaignTurnUs = 150_000;
    private const long CampaignJitterMaxUs = 30_000;

    /// <summary>The time since which each pair of peers has been unable to communicate.</summary>
    private readonly Dictionary<(PeerId, PeerId), long> _blockedSinceUs = [];

    public void Start() => Check();

    public void Died(SimulatedPeer gone)
    {
        foreach (SimulatedPeer other in world.Peers)
        {
            // Notify the other peer that the link is closed. The notification travels over the network, so a partition
            // delays it.
            long delayUs = world.Network.IsBlocked(gone.Place, other.Place) ? DeadAfterUs : random.Between(500, 50_000);
            world.Events.After(delayUs, () => Lost(other, gone));
        }
    }

    private void Check()
    {
        foreach (SimulatedPeer one in world.Peers)
        {
            foreach (SimulatedPeer other in world.Peers)
            {
                if (one.Id < other.Id)
                    Check(one, other);
            }
        }
        world.Events.After(LookUs, Check);
    }

    private void Check(SimulatedPeer one, SimulatedPeer other)
    {
        long nowUs = world.Events.NowUs;
        if (!IsBlocked(one, other))
        {
            _blockedSinceUs.Remove((one.Id, other.Id));
        }
        else if (!_blockedSinceUs.TryAdd((one.Id, other.Id), nowUs) && nowUs - _blockedSinceUs[(one.Id, other.Id)] >= DeadAfterUs)
        {
            _blockedSinceUs[(one.Id, other.Id)] = nowUs;
            Lost(one, other);
            Lost(other, one);
        }
    }

    private bool IsBlocked(SimulatedPeer one, SimulatedPeer other) => world.Network.IsBlocked(one.Place, other.Place)
        || one.Newest is null or { IsPaused: true } || other.Newest is null or { IsPaused: true };

    /// <summary>
    /// Handles a lost link like the real cluster host. If the link led to the peer's leader, the peer forgets that
    /// leader and starts an election after a staggered delay.
    /// </summary>
    private void Lost(SimulatedPeer at, SimulatedPeer gone)
    {
        foreach (SimulatedPeerProcess process in at.Processes)
        {
            if (process.Machine is not { } machine || machine.Raft.Leader != gone.Id || machine.Raft.IsLeader)
                continue;
            process.LeaderLost(gone.Id);
            long delayUs = (TurnOf(machine, at.Id) * CampaignTurnUs) + random.Below(CampaignJitterMaxUs);
            world.Events.After(delayUs, () => CampaignAt(process, machine));
        }
    }

    private static void CampaignAt(SimulatedPeerProcess process, ReplicaMachine machine)
    {
        if (machine.Raft is { State: RaftState.Follower, Leader.IsNone: true })
            process.Post(replica => replica.Campaign());
    }

    private static int TurnOf(ReplicaMachine machine, PeerId peer) =>
        machine.State.Membership.ConfState.Voters.Count(voter => voter < peer && voter != machine.Raft.Leader);
}
