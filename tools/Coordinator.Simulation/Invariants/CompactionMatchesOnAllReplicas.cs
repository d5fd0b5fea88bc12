using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that the compacted revision depends only on the log, so that it is the same on every replica after each
/// entry. A manual compaction is rejected only if its revision is already compacted or is in the future (safety rule
/// 22).
/// </summary>
internal sealed class CompactionMatchesOnAllReplicas(CommittedLog log, ConfigReferenceModel ledger) : Invariant
{
    protected override string Name => "compaction agrees";

    public override void Configuring(CommittedEntry entry)
    {
        if (entry.Command!.CompactConfig is not { } compact)
            return;
        ErrorCode expected = compact.Revision > ledger.Revision ? ErrorCode.RevisionInFuture
            : ledger.IsRetained(compact.Revision - 1, entry.Index - 1) ?? entry.Result.Error != ErrorCode.Compacted ? ErrorCode.Ok
            : ErrorCode.Compacted;
        Require(entry.Result.Error == expected, () => $"entry {entry.Index} compacts to {compact.Revision}: expected {expected}, but got {entry.Result.Error}");
    }

    public override void Applied(SimulatedPeerProcess process, CommittedEntry known, in Entry entry, in ApplyResult result, ulong hash) =>
        Check(process);

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects) => Check(process);

    private void Check(SimulatedPeerProcess process)
    {
        CoordinationState state = process.Machine!.State;
        if (process.Owner.IsAltered || log.Find(state.AppliedIndex) is null)
            return;
        long kept = state.Config.History.CompactedRevision;
        long expected = ledger.CompactedAt(state.PublicIndex);
        Require(kept == expected, () => $"peer {process.Peer} has compacted up to {kept} after entry {state.AppliedIndex}, but the log implies {expected}");
    }
}
