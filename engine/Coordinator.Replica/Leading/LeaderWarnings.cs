using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>What a leader notices that an operator should know of. A follower expects to hear little, and has an election for silence.</summary>
internal sealed class LeaderWarnings(ReplicaContext replica, HeardPeers peers)
{
    private readonly FollowerSilences _silences = new(2 * replica.Options.ElectionTimeoutUs);

    /// <summary>As a leader begins, or wakes: a silence counts from now.</summary>
    public void Reset() => _silences.Reset();

    /// <summary>Once a tick.</summary>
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
