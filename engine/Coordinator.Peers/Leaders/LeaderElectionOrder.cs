using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// In which order the peers of a group campaign, or take leadership over, where any of them could. The order differs from
/// group to group, so that the leaders of many groups do not all end up on one silo, nor those of a lost silo on one other.
/// </summary>
internal static class LeaderElectionOrder
{
    /// <summary>The position of a peer; 0 is first. No two members have the same.</summary>
    public static int Of(PeerId peer, int group, GroupMembership membership)
    {
        int place = membership.Peers.Count(other => other.Id < peer);
        int count = Math.Max(1, membership.Peers.Count);
        int distance = (place + count - (group % count)) % count;
        return (group / count) % 2 == 0 ? distance : (count - distance) % count;
    }
}
