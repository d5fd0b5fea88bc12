using Orleans.Runtime;
using Orleans.Runtime.Placement;

namespace Coordinator.Client.Orleans;

/// <summary>
/// The placement hint with which Coordinator activates a grain on a chosen silo. Invariant: the grain's own code never
/// inherits the hint, which would place every grain that it calls on the same silo.
/// </summary>
internal static class RelocationHint
{
    private const string MarkerKey = "Coordinator.Relocation";

    public static void Set(SiloAddress silo)
    {
        RequestContext.Set(IPlacementDirector.PlacementHintKey, silo);
        RequestContext.Set(MarkerKey, true);
    }

    public static void Remove()
    {
        if (RequestContext.Remove(MarkerKey))
            RequestContext.Remove(IPlacementDirector.PlacementHintKey);
    }
}
