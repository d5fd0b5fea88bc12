using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Produces operator warnings about conditions that a leader observes. Followers need none, because they respond to an
/// unresponsive leader with an election.
/// </summary>
internal sealed class LeaderWarnings(ReplicaContext replica, HeardPeers peers)
{
    private readonly FollowerSilences _silences = new(2 * replica.Options.ElectionTimeoutUs);

    /// <summary>Restarts the measurement of unresponsive followers when the leader is elected or wakes.</summary>
    public void Reset() => _silences.Reset();

    /// <summary>Checks for late heartbeats and unresponsive followers. Called once per tick.</summary>
    public void Tick(long sinceLastTickUs)
    {
        if (!replica.IsLeader)
            return;
        if (sinceLastTickUs * 10 > replica.Options.ElectionTimeoutUs * 8)
            replica.Effects.Warnings.Add(new ReplicaWarning.HeartbeatLate(sinceLastTickUs, replica.Options.ElectionTimeoutUs));
        foreach (PeerId peer in replica.Raft.Configuration.Voters.Ids())
            WarnOf(peer);
        foreach (PeerId peer in replica.Raft.Configuration.Learners)
            WarnOf(peer);
    }

    private void WarnOf(PeerId peer)
    {
        if (peer != replica.Key.Peer && _silences.Check(peer, peers.HeardUs(peer), replica.NowUs) is { } warning)
            replica.Effects.Warnings.Add(warning);
    }
}
