using Coordinator.Raft;

namespace Coordinator.Replica;

/// <summary>
/// Leadership that is handed to another voter: as an operator wishes, or because the own storage doesn't keep up. Nothing is proposed
/// meanwhile, and a successor that does not take it is waited for for an election time-out. Invariant: an operator's wish holds writes
/// up for at most half of the time, however often it is repeated.
/// </summary>
internal sealed class LeadershipTransfer(ReplicaContext replica, StorageStall stall)
{
    /// <summary>When the last wish was followed, and in which term.</summary>
    private (Term Term, long AtUs) _followed;

    /// <summary>Nothing happens while the peer lags far behind: whoever wishes it asks again.</summary>
    public void Ask(PeerId to)
    {
        RawNode raft = replica.Raft;
        if (raft.IsLeader && to != replica.Key.Peer)
        {
            bool hasJustTried = _followed.Term == raft.Term && replica.NowUs - _followed.AtUs < 2 * replica.Options.ElectionTimeoutUs;
            if (hasJustTried || !HasNearlyAll(to))
                return;
            _followed = (raft.Term, replica.NowUs);
        }
        raft.TransferLeader(to);
    }

    /// <summary>To the voter whose log reaches furthest; Raft gives up by itself if that one does not take it.</summary>
    public void ToFurthest()
    {
        if (!replica.Raft.LeadTransferee.IsNone)
            return;
        PeerProgress best = default;
        foreach (PeerProgress progress in replica.Raft.GetStatus().Progress)
        {
            if (progress.Peer != replica.Key.Peer && !progress.IsLearner && progress.RecentActive && progress.Match > best.Match)
                best = progress;
        }
        if (!best.Peer.IsNone)
            replica.Raft.TransferLeader(best.Peer);
    }

    /// <summary>Once a tick: a leader that can store nothing lets another one lead.</summary>
    public void WatchStorage(long sinceLastTickUs)
    {
        if (!replica.IsLeader || !stall.TryTransfer(sinceLastTickUs))
            return;
        replica.Effects.Warnings.Add(new ReplicaWarning.StorageStalled(stall.LastsUs()));
        ToFurthest();
    }

    private bool HasNearlyAll(PeerId peer)
    {
        RawNode raft = replica.Raft;
        long index = raft.GetStatus().Progress.FirstOrDefault(progress => progress.Peer == peer).Match + 1;
        if (index < raft.FirstIndex)
            return false;
        long missing = 0;
        while (index <= raft.LastIndex && missing <= replica.Options.HandOverBytesMax)
        {
            EntrySlice entries = raft.Entries(index, raft.LastIndex + 1);
            foreach (Entry entry in entries)
                missing += WritePipeline.SizeOf(entry);
            index += entries.Count;
        }
        return missing <= replica.Options.HandOverBytesMax;
    }
}
