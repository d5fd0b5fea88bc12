using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a leader advances its commit index only to entries of its own term, which commits earlier entries
/// indirectly. An entry of an earlier term can still be overwritten even if a quorum has it (Raft §5.4.2, figure 8).
/// </summary>
internal sealed class LeaderCommitsOnlyOwnTerm : Invariant
{
    private readonly Dictionary<SimulatedPeerProcess, (Term Term, long Commit)> _leaders = [];

    protected override string Name => "leader commits only its own term";

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects)
    {
        if (!process.IsLeader)
        {
            _leaders.Remove(process);
            return;
        }
        RawNode raft = process.Machine!.Raft;
        bool led = _leaders.TryGetValue(process, out (Term Term, long Commit) before) && before.Term == raft.Term;
        _leaders[process] = (raft.Term, raft.CommitIndex);
        if (led && raft.CommitIndex > before.Commit)
        {
            Require(
                raft.TermAt(raft.CommitIndex) == raft.Term,
                () => $"the leader of term {raft.Term} commits {raft.CommitIndex}, an entry of term {raft.TermAt(raft.CommitIndex)}");
        }
    }
}
