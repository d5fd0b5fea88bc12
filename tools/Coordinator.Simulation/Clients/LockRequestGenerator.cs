using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Clients;

/// <summary>
/// Chooses random resources for a simulated client to query. Also creates commands that force or request the release of
/// other clients' grants. The resources are the reader-writer locks, semaphores, elections and leases that the
/// simulated clients acquire.
/// </summary>
internal sealed class LockRequestGenerator(SimulatedWorld world, int client, Prng random)
{
    public string Numbered(string prefix) => $"{prefix}/{random.Below(1 + (world.Scenario.Names / 2))}";

    public GetLock Any() => random.Below(4) switch
    {
        0 => new GetLock { Name = Numbered("rw") },
        1 => new GetLock { Kind = HoldingKind.Semaphore, Name = Numbered("sem") },
        2 => new GetLock { Kind = HoldingKind.Election, Name = Numbered("el") },
        _ => new GetLock { Kind = HoldingKind.Lease, Name = Numbered("lease") },
    };

    /// <summary>Creates a command that forces or requests the release of a resource, or requests a handover.</summary>
    public Command CreateIntervention()
    {
        GetLock target = Any();
        if (random.Chance(0.5))
            return new Command { ForceRelease = new ForceRelease { Kind = target.Kind, Name = target.Name, Reason = $"c{client}" } };

        bool canHandOver = target.Kind == HoldingKind.Election && world.Invariants.Ledger.Level >= FeatureLevels.HandOverRequests;
        if (canHandOver && world.Invariants.Ledger.View(target.Kind, target.Name).Waiting is [.., var last])
            return new Command { RequestHandOver = new RequestHandOver { Name = target.Name, ToSessionId = last.SessionId } };

        return new Command { RequestRelease = new RequestRelease { Kind = target.Kind, Name = target.Name, Reason = $"c{client}" } };
    }

    /// <summary>Picks a candidate from an election's queue, as a client could after reading that queue.</summary>
    public long AnyCandidate(string election)
    {
        List<Invariants.AcquireRequestModel> line = world.Invariants.Ledger.View(HoldingKind.Election, election).Waiting;
        return line.Count == 0 ? 1 : random.Pick(line).SessionId;
    }
}
