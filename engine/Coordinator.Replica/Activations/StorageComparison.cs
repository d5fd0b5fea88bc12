using Coordinator.Raft;
using Coordinator.Raft.Quorum;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// Checks that an activation's storage was not rolled back (rule 4), by comparing it with the durability marker and
/// with what the other voters have seen.
/// </summary>
/// <remarks>
/// The comparison ends only when no peer that may have counted one of this peer's promises can know of a later write.
/// That is the case when all other voters have responded. It is also the case when the marker vouches for the storage,
/// an election timeout has passed, and the responders and this peer form a majority.
/// </remarks>
internal sealed class StorageComparison(PeerId self, LoadedPeer loaded, StorageEvidence evidence, ReplicaOptions options, long nowUs)
{
    private readonly HashSet<PeerId> _answered = [];
    private readonly SortedDictionary<PeerId, long> _askedUs = [];
    private JointConfig _voters = JointConfig.Empty;
    private long _votersIndex = -1;

    /// <summary>The voters that have not responded yet. The list is empty while the voters are unknown.</summary>
    public IReadOnlyList<PeerId> Missing => [.. _voters.Ids().Where(peer => peer != self && !_answered.Contains(peer))];

    /// <summary>Adopts the voters from the local state, or from a peer that has applied more entries.</summary>
    public void Learn(long appliedIndex, IReadOnlyList<PeerId> voters, IReadOnlyList<PeerId> outgoing)
    {
        if (appliedIndex <= _votersIndex)
            return;
        _votersIndex = appliedIndex;
        _voters = new JointConfig(MajorityConfig.Create([.. voters]), MajorityConfig.Create([.. outgoing]));
    }

    /// <summary>Records another peer's response.</summary>
    /// <param name="promised">The sequence number of the last promised write that this peer has stored.</param>
    /// <returns>
    /// A description of the rollback that the response reveals, or <see langword="null"/> if there is none.
    /// </returns>
    public string? Answered(PeerId from, StorageAnswer answer, long promised)
    {
        _answered.Add(from);
        Learn(answer.AppliedIndex, answer.Voters, answer.VotersOutgoing);
        return answer.WriteSeq > promised
            ? $"The database was rolled back: it stores write {promised} of this peer, but peer {from} has seen write {answer.WriteSeq}."
            : null;
    }

    public bool IsOver(long atUs)
    {
        if (!evidence.AsksOthers)
            return true;
        // Storage without a membership belongs to a new peer, or was rolled back to when the peer was new. Any peer
        // that contacts it knows more.
        if (!KnowsVoters)
            return false;
        if (Missing.Count == 0)
            return true;
        return FileVouches() && atUs - nowUs >= options.ElectionTimeoutUs
            && _voters.VoteResult(peer => peer == self || _answered.Contains(peer)) == VoteResult.Won;
    }

    /// <summary>Returns the peers to query now. Each peer is queried periodically until it responds.</summary>
    public List<PeerId> ToAsk(long atUs)
    {
        List<PeerId> peers = !evidence.AsksOthers ? [] : [.. Missing.Where(peer => MayAsk(peer, atUs))];
        peers.ForEach(peer => _askedUs[peer] = atUs);
        return peers;
    }

    /// <summary>
    /// Records a message from a peer. Even a non-voter is worth querying, because it is alive and may know a later
    /// membership.
    /// </summary>
    /// <returns>Whether to query the peer now.</returns>
    public bool Heard(PeerId peer, long atUs)
    {
        if (!evidence.AsksOthers || _answered.Contains(peer) || !MayAsk(peer, atUs))
            return false;
        _askedUs[peer] = atUs;
        return true;
    }

    private bool KnowsVoters => !_voters.Ids().IsEmpty;

    private bool MayAsk(PeerId peer, long atUs) =>
        !_askedUs.TryGetValue(peer, out long asked) || atUs - asked >= 2 * options.TickUs * options.HeartbeatTicks;

    /// <summary>
    /// Returns whether the database's history continues from the point that the durability marker last recorded.
    /// </summary>
    private bool FileVouches() =>
        evidence.File is { } file && file.Mark.StorageId == loaded.StorageId && loaded.Moment.Continues(file.Moment);
}
