using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// Members that are lost for good: their storage has no rows of them, or they are quarantined. Decides which of them is to
/// be replaced automatically: one at a time, after the configured time. Only the leader's silo does so, and a new leader
/// counts the time anew.
/// </summary>
internal sealed class LostPeers(HostedGroup group, TimeProvider time)
{
    /// <summary>What a silo reports may be older than what it has just done.</summary>
    private static readonly TimeSpan SeenMin = TimeSpan.FromSeconds(2);

    private readonly Dictionary<PeerId, long> _since = [];

    /// <summary>Whether any member was lost at the last update, or may have been.</summary>
    public bool Any { get; private set; }

    /// <summary>Called in each pass.</summary>
    public async Task UpdateAsync(GroupMembership membership, GroupView view, CancellationToken cancellationToken)
    {
        List<PeerId> lost = [];
        bool isUnsure = false;
        foreach (PeerRecord peer in membership.Peers)
        {
            bool? isLost = view.FactOf(peer) is { } fact
                ? fact.State == "quarantined"
                : await group.Host.IsMissingAsync(peer, cancellationToken);
            isUnsure |= isLost is null;
            if (isLost == true)
                lost.Add(peer.Id);
        }
        foreach (PeerId found in _since.Keys.Except(lost).ToArray())
            _since.Remove(found);
        foreach (PeerId peer in lost)
            _since.TryAdd(peer, time.GetTimestamp());
        Any = isUnsure || lost.Count > 0;
    }

    /// <summary>Whether it certainly was lost at the last update.</summary>
    public bool IsLost(PeerId peer) => IsLostFor(peer, group.Host.IsAlone ? TimeSpan.Zero : SeenMin);

    /// <summary>The peer to be replaced now; null: none.</summary>
    public PeerRecord? Next(GroupMembership membership, GroupView view)
    {
        // One at a time: a learner that is to take a lost peer's place comes first.
        if (membership.ConfState.Learners.Any(
            learner => membership.Find(learner) is { } one && view.FactOf(one)?.Purpose is not { StaysLearner: true }))
        {
            return null;
        }

        if (group.Host.ReplaceLostAfter is not { } after)
            return null;
        return membership.Peers
            .Where(peer => membership.ConfState.Voters.Contains(peer.Id) && IsLost(peer.Id) && IsLostFor(peer.Id, after))
            .OrderBy(peer => _since[peer.Id])
            .Select(peer => (PeerRecord?)peer)
            .FirstOrDefault();
    }

    private bool IsLostFor(PeerId peer, TimeSpan least) =>
        _since.TryGetValue(peer, out long since) && time.GetElapsedTime(since) >= least;
}
