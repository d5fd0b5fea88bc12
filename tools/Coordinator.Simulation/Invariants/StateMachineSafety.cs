using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that no two replicas apply different entries at the same index (Raft §5.4.3) or reach different states from
/// the same entry. The running state hash must agree at every index, including after snapshots (safety rule 9).
/// </summary>
internal sealed class StateMachineSafety(CommittedLog log) : Invariant
{
    protected override string Name => "state-machine safety";

    public override void Applied(SimulatedPeerProcess process, CommittedEntry known, in Entry entry, in ApplyResult result, ulong hash)
    {
        // A tampered replica is expected to be wrong until it is detected.
        if (process.Owner.IsAltered)
            return;
        Entry applied = entry;
        bool isSame = known.Entry.Term == entry.Term && known.Entry.Type == entry.Type && known.Entry.Stamp == entry.Stamp
            && (known.Entry.Data.Equals(entry.Data) || known.Entry.Data.Span.SequenceEqual(entry.Data.Span));
        Require(isSame, () =>
            $"peer {process.Peer} applies entry {applied.Index} of term {applied.Term}, but other peers applied a different entry of term {known.Entry.Term}");
        known.Hash ??= hash;
        Require(known.Hash == hash, () => $"peer {process.Peer} reached a different state at index {applied.Index}");
    }

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects)
    {
        CoordinationState state = process.Machine!.State;
        if (!process.Owner.IsAltered && log.Find(state.AppliedIndex) is { } known)
            Require(known.Hash == state.Hash, () => $"peer {process.Peer} has a different state at index {state.AppliedIndex}");
    }
}
