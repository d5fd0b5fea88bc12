using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that the log of every leader contains all entries that were committed in earlier terms (Raft §5.4).
/// </summary>
internal sealed class LeaderCompleteness(CommittedLog log, Func<SimulatedWorld> world) : Invariant
{
    private readonly HashSet<(SimulatedPeerProcess, Term)> _checked = [];

    protected override string Name => "leader completeness";

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects)
    {
        if (!process.IsLeader || !_checked.Add((process, process.Machine!.Raft.Term)))
            return;
        RawNode raft = process.Machine.Raft;
        // Skip the entries that were committed in this leader's term or a later one. Votes can arrive so late that a
        // leader is elected after the leader of a later term has already committed entries.
        for (long index = log.LastIndex; log.Find(index) is { } entry; index--)
        {
            if (entry.AppliedInTerm >= raft.Term)
                continue;
            Check(process, raft, entry);
            return;
        }
    }

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        foreach (SimulatedPeer peer in world().Peers)
        {
            foreach (SimulatedPeerProcess other in peer.Processes)
            {
                if (other.IsLeader && other.Machine!.Raft.Term > entry.AppliedInTerm)
                    Check(other, other.Machine.Raft, entry);
            }
        }
    }

    private void Check(SimulatedPeerProcess process, RawNode raft, CommittedEntry entry)
    {
        Term? term = raft.TermAt(entry.Entry.Index);
        bool isCompacted = term is null && raft.LastIndex >= entry.Entry.Index;
        Require(
            isCompacted || term == entry.Entry.Term,
            () => $"the leader of term {raft.Term}, peer {process.Peer}, has {(term is null ? "nothing" : $"term {term}")} "
                + $"at {entry.Entry.Index}, committed in term {entry.Entry.Term}");
    }
}
