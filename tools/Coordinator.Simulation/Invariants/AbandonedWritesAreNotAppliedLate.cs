using Coordinator.Contracts;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that an abandoned write is never applied after a later request from the same client (rule 30).
/// </summary>
internal sealed class AbandonedWritesAreNotAppliedLate(LockReferenceModel ledger) : Invariant
{
    private readonly HashSet<(long Session, long Request)> _superseded = [];

    protected override string Name => "no late writes";

    public override void CommandSuperseded(SimulatedLibraryApplication client, Command command)
    {
        if (!ledger.HasExecuted(command.SessionId, command.RequestId))
            _superseded.Add((command.SessionId, command.RequestId));
    }

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        if (entry.Command is not { } command || !_superseded.Contains((command.SessionId, command.RequestId)))
            return;
        Require(
            !ledger.HasExecuted(command.SessionId, command.RequestId),
            () => $"entry {entry.Index} applies request {command.RequestId} of session {command.SessionId} after a later request was confirmed");
    }
}
