using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that exactly one revision is created when a command changes the configuration or a session with bound keys
/// ends. Only a jump can otherwise change the revision. All replicas must agree on the revision, and each command's
/// result must report the revision that the command created.
/// </summary>
internal sealed class RevisionsRiseByOne(CommittedLog log, ConfigReferenceModel ledger) : Invariant
{
    protected override string Name => "revisions rise by one";

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        long made = ledger.LastRevisionOfCommand;
        Require(
            made == 0 || entry.Result.Revision == made,
            () => $"entry {entry.Index} reports revision {entry.Result.Revision}, but created revision {made}");
    }

    public override void Applied(SimulatedPeerProcess process, CommittedEntry known, in Entry entry, in ApplyResult result, ulong hash) =>
        Check(process);

    public override void AfterTurn(SimulatedPeerProcess process, ReplicaEffects effects) => Check(process);

    private void Check(SimulatedPeerProcess process)
    {
        CoordinationState state = process.Machine!.State;
        if (process.Owner.IsAltered || log.Find(state.AppliedIndex) is null)
            return;
        long revision = ledger.RevisionAt(state.PublicIndex);
        Require(state.Revision == revision,
            () => $"peer {process.Peer} is at revision {state.Revision} after entry {state.AppliedIndex}, but the log implies {revision}");
    }
}
