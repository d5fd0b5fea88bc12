using Coordinator.Client.Machine;
using Coordinator.Contracts;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// When the log ends a holding because its time is over, its holder's own deadline has passed: whoever is granted it next is
/// alone (rule 13). Of holdings of every kind, with all that share them, and of leases.
/// </summary>
internal sealed class HolderDeadlineFirst(Func<World> world) : Invariant
{
    /// <summary>One entry may grant several names, with one token.</summary>
    private readonly HashSet<(HoldingKind Kind, string Name, long Session, long Token)> _over = [];

    protected override string Name => "the holder's deadline comes first";

    public override void RanOut(long index, ObservedClaim claim)
    {
        _over.Add((claim.View.Kind, claim.View.Name, claim.SessionId, claim.Token));
        foreach (LibraryClient client in world().Clients.OfType<LibraryClient>())
            RequireOver(client);
    }

    /// <summary>A sleeping client believes in nothing; it must not begin again with what ended meanwhile.</summary>
    public override void ClientWoke(SimulatedClient client)
    {
        if (client is LibraryClient library)
            RequireOver(library);
    }

    private void RequireOver(LibraryClient client)
    {
        foreach (Holding held in client.Holdings.Where(client.Believes))
        {
            Require(
                !held.Request.Names.Any(name => _over.Contains((held.Request.Kind, name, held.Session.Id, held.Token))),
                () => $"client {client.Number} still believes in {held.Name} with token {held.Token} of session {held.Session.Id}, which the log has ended");
        }
        foreach (Lease lease in client.BelievedLeases)
            Require(!_over.Contains((HoldingKind.Lease, lease.Name, 0, lease.Id)), () => $"client {client.Number} still believes in lease {lease.Id} of {lease.Name}, which the log has ended");
    }
}
