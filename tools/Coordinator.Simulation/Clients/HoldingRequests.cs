using Coordinator.Contracts;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Clients;

/// <summary>Draws which holdings a client asks about, and what it does to those of others: on the names that are held in every way.</summary>
internal sealed class HoldingRequests(World world, int client, Prng random)
{
    public string Numbered(string prefix) => $"{prefix}/{random.Below(1 + (world.Scenario.Names / 2))}";

    public GetLock Any() => random.Below(4) switch
    {
        0 => new GetLock { Name = Numbered("rw") },
        1 => new GetLock { Kind = HoldingKind.Semaphore, Name = Numbered("sem") },
        2 => new GetLock { Kind = HoldingKind.Election, Name = Numbered("el") },
        _ => new GetLock { Kind = HoldingKind.Lease, Name = Numbered("lease") },
    };

    /// <summary>Takes it from whoever has it, or asks him for it.</summary>
    public Command MakeIntervention()
    {
        GetLock target = Any();
        return random.Chance(0.5)
            ? new Command { ForceRelease = new ForceRelease { Kind = target.Kind, Name = target.Name, Reason = $"c{client}" } }
            : new Command { RequestRelease = new RequestRelease { Kind = target.Kind, Name = target.Name, Reason = $"c{client}" } };
    }

    /// <summary>A client knows the others by what it has read of the line.</summary>
    public long AnyCandidate(string election)
    {
        List<Invariants.ObservedClaim> line = world.Invariants.Ledger.View(HoldingKind.Election, election).Waiting;
        return line.Count == 0 ? 1 : random.Pick(line).SessionId;
    }
}
