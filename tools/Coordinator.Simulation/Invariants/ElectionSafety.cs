using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that each term has at most one leader (Raft §5.2). Two activations of the same peer must not both lead in one
/// term.
/// </summary>
internal sealed class ElectionSafety : Invariant
{
    private readonly Dictionary<Term, (PeerId Peer, long Epoch)> _leaders = [];

    protected override string Name => "election safety";

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects)
    {
        if (!process.IsLeader)
            return;
        Term term = process.Machine!.Raft.Term;
        (PeerId, long) leader = (process.Peer, process.Epoch);
        if (_leaders.TryAdd(term, leader))
            return;
        Require(_leaders[term] == leader, () => $"term {term} has leaders {_leaders[term]} and {leader}");
    }
}
