using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a leader only appends to its log, and never overwrites or removes entries (Raft §5.3).
/// </summary>
internal sealed class LeaderAppendOnly : Invariant
{
    private readonly Dictionary<(SimulatedPeerProcess Process, Term Term), (long Index, Term Term)> _last = [];

    protected override string Name => "leader append-only";

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects)
    {
        if (!process.IsLeader)
            return;
        RawNode raft = process.Machine!.Raft;
        (SimulatedPeerProcess, Term) leader = (process, raft.Term);
        if (_last.TryGetValue(leader, out (long Index, Term Term) before))
        {
            Require(raft.LastIndex >= before.Index, () => $"the log of the leader of term {raft.Term} shrank from {before.Index} to {raft.LastIndex}");
            Term? now = raft.TermAt(before.Index);
            Require(now is null || now == before.Term, () => $"the term of the leader's entry {before.Index} changed from {before.Term} to {now}");
        }
        _last[leader] = (raft.LastIndex, raft.LastTerm);
    }
}
