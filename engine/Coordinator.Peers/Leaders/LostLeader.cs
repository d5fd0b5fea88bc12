using Coordinator.Grains;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;

namespace Coordinator.Peers;

/// <summary>
/// Makes a follower forget its leader and start an election when the leader's silo is gone (safety rule 26). The
/// followers start their elections at staggered times, because a split vote would leave the group without a leader for
/// another election timeout.
/// </summary>
internal static class LostLeader
{
    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(150);
    private static readonly TimeSpan MaxJitter = TimeSpan.FromMilliseconds(30);

    /// <summary>Makes the follower forget the leader, and schedules its campaign.</summary>
    /// <param name="isUp">Returns whether a member is running and can therefore also campaign.</param>
    public static void Forget(PeerLoop follower, PeerId leader, Func<PeerRecord, bool> isUp, TimeProvider time)
    {
        ReplicaStatus status = follower.Status;
        follower.Post(replica => replica.ForgetLeader(leader));
        if (!status.Membership.ConfState.Voters.Contains(follower.Peer))
            return;
        int before = status.Membership.Peers.Count(other => other.Id != leader && other.Id != follower.Peer
            && TurnOf(other.Id, follower, status) < TurnOf(follower.Peer, follower, status)
            && status.Membership.ConfState.Voters.Contains(other.Id) && isUp(other));
        _ = CampaignAsync(follower, (Turn * before) + (MaxJitter * Random.Shared.NextDouble()), time);
    }

    private static int TurnOf(PeerId peer, PeerLoop follower, ReplicaStatus status) =>
        LeaderElectionOrder.Of(peer, follower.Key.Group, status.Membership);

    /// <summary>
    /// Campaigns after the delay if there is still no leader. A peer that has stopped in the meantime ignores the
    /// request.
    /// </summary>
    private static async Task CampaignAsync(PeerLoop follower, TimeSpan delay, TimeProvider time)
    {
        await Task.Delay(delay, time);
        if (follower.Status is { Role: RaftState.Follower, Leader.IsNone: true })
            follower.Post(replica => replica.Campaign());
    }
}
