using Coordinator.Contracts;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that only a report of a database run makes the public index jump, and only forward (safety rule 19).
/// </summary>
internal sealed class JumpsFollowDatabaseChanges(CommittedLog log, CoverageCounter happenings) : Invariant
{
    protected override string Name => "jumps follow database changes";

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry)
    {
        if (!entry.IsJump)
            return;

        CommittedEntry? previous = log.Find(entry.Entry.Index - 1);
        Require(entry.Command?.OperationCase == Command.OperationOneofCase.ReportDatabaseRuns, () => $"entry {entry.Index} jumps: {entry.Command}");
        Require(entry.Index > (previous?.Index ?? log.BaseIndex), () => $"entry {entry.Index} follows entry {previous?.Index}");
        happenings.Count(CoverageEvent.IndexJumped);
    }
}
