using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// What a follower does when its leader's silo is gone (rule 26): it forgets the leader and campaigns, each follower a
/// little later than the one before it. Two that campaign at once could split the vote, and the group would be without a
/// leader for another election time-out.
/// </summary>
internal static class LostLeader
{
    private static readonly TimeSpan Turn = TimeSpan.FromMilliseconds(150);
    private static readonly TimeSpan JitterMax = TimeSpan.FromMilliseconds(30);

    /// <param name="isUp">Whether a member runs, and so may campaign too.</param>
    public static void Forget(PeerLoop follower, PeerId leader, Func<PeerRecord, bool> isUp, TimeProvider time)
    {
        ReplicaStatus status = follower.Status;
        follower.Post(replica => replica.ForgetLeader(leader));
        if (!status.Membership.ConfState.Voters.Contains(follower.Peer))
            return;
        int before = status.Membership.Peers.Count(other => other.Id != leader && other.Id != follower.Peer
            && TurnOf(other.Id, follower, status) < TurnOf(follower.Peer, follower, status)
            && status.Membership.ConfState.Voters.Contains(other.Id) && isUp(other));
        _ = CampaignAsync(follower, (Turn * before) + (JitterMax * Random.Shared.NextDouble()), time);
    }

    private static int TurnOf(PeerId peer, PeerLoop follower, ReplicaStatus status) =>
        LeaderElectionOrder.Of(peer, follower.Key.Group, status.Membership);

    /// <summary>A peer that has stopped meanwhile ignores the request.</summary>
    private static async Task CampaignAsync(PeerLoop follower, TimeSpan delay, TimeProvider time)
    {
        await Task.Delay(delay, time);
        if (follower.Status is { Role: RaftState.Follower, Leader.IsNone: true })
            follower.Post(replica => replica.Campaign());
    }
}
