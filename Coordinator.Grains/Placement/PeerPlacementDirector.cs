using Coordinator.Raft;
using Orleans.Placement;
using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Coordinator.Grains.Orleans;

/// <inheritdoc cref="PeerPlacement"/>
[AttributeUsage(AttributeTargets.Class)]
internal sealed class PeerPlacementAttribute() : PlacementAttribute(PeerPlacement.Instance);

/// <summary>
/// Spreads the peers of each group over the silos. Invariants: where the group's other peers are active is read from the
/// grain directory in PostgreSQL, since a cache could still name a dead silo; and only the silos that are most able to run the
/// peer may get it, though others have fewer.
/// </summary>
internal sealed class PeerPlacementDirector(PeerDirectory whereabouts, OrleansGroups silo) : IPlacementDirector
{
    public async Task<SiloAddress> OnAddActivation(
        PlacementStrategy strategy, PlacementTarget target, IPlacementContext context)
    {
        if (PeerStorageLocations.ParseKey(target.GrainIdentity.Key.ToString()!) is not { } key)
            throw new ArgumentException($"{target.GrainIdentity} is no peer.");
        SiloAddress[] able = [.. context.GetCompatibleSilos(target).GroupBy(host => silo.AbilityOf(host, key)).MaxBy(hosts => hosts.Key)!];
        IReadOnlyList<ZonedSilo<SiloAddress>> hosts = whereabouts.WithZones(able);
        IReadOnlyDictionary<PeerId, SiloAddress> placed = await whereabouts.ReadAsync(key.Group);
        // For a peer that is being moved, the hint is the silo that the balancer has chosen.
        return IPlacementDirector.GetPlacementHint(target.RequestContextData, able) is { } wanted
            && PeerPlacementPolicy.MayHave(wanted, key.Peer, hosts, placed)
                ? wanted
                : PeerPlacementPolicy.Choose(key, hosts, placed, whereabouts.PeersWith(key));
    }
}
