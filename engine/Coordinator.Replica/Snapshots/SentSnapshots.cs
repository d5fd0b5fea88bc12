using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Replica;

/// <summary>
/// The snapshots that a leader has sent to followers. It waits for the answer to each and sends that follower nothing else
/// meanwhile, so that one whose answer never comes has to be given up after a while. Invariant: the data is kept no longer
/// than one that was sent may have to be sent again.
/// </summary>
internal sealed class SentSnapshots(SnapshotTaker taker)
{
    /// <summary>Oldest first; those answered long ago included.</summary>
    private readonly List<(PeerId To, long SinceUs)> _sent = [];
    private Snapshot? _latest;

    /// <summary>The last that each follower was sent, until it has caught up.</summary>
    private readonly Dictionary<PeerId, long> _indexes = [];

    public void Add(PeerId to, long index, long nowUs)
    {
        _sent.RemoveAll(sent => sent.To == to);
        _sent.Add((to, nowUs));
        _indexes[to] = index;
    }

    public void Clear()
    {
        _sent.Clear();
        _indexes.Clear();
    }

    /// <summary>The first entry that one of those followers has yet to get; <see cref="long.MaxValue"/>: none has.</summary>
    /// <param name="tail">Whoever lacks no more entries has caught up.</param>
    /// <param name="answers">For one that is gone nothing is kept.</param>
    public long NeededFrom(Status leader, long tail, Func<PeerId, bool> answers)
    {
        long first = long.MaxValue;
        foreach (PeerProgress follower in leader.Progress)
        {
            if (!_indexes.TryGetValue(follower.Peer, out long sent))
                continue;
            if (!answers(follower.Peer) || (follower.Match >= sent && follower.Match >= leader.LastIndex - tail))
                _indexes.Remove(follower.Peer);
            else
                first = Math.Min(first, Math.Max(sent, follower.Match) + 1);
        }
        return first;
    }

    /// <summary>Followers that were sent a snapshot so long ago. Raft ignores the report of a loss for those that have answered.</summary>
    public IEnumerable<PeerId> TakeOlderThan(long ageUs, long nowUs)
    {
        while (_sent.Count > 0 && nowUs - _sent[0].SinceUs >= ageUs)
        {
            PeerId to = _sent[0].To;
            _sent.RemoveAt(0);
            yield return to;
        }
    }

    /// <summary>Once a tick.</summary>
    public void ForgetUnused()
    {
        if (_sent.Count == 0)
            _latest = null;
    }

    /// <summary>
    /// Of what is applied. Only a leader sends one, and its log has all that is committed: what follows the snapshot is
    /// there to send. One that was lost on its way is sent again, if the log still goes on from it and no member has joined
    /// since: a follower that can't be reached must not cost a new one at each heartbeat.
    /// </summary>
    public Snapshot Next(CoordinationState state, long firstIndex, long membershipIndex)
    {
        if (_latest is null || _latest.Index < firstIndex - 1 || _latest.Index < membershipIndex)
            _latest = taker.Take(state);
        return _latest;
    }
}
