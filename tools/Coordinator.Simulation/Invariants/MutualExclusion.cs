namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that, in log order, a resource is granted only if the grant is compatible with its current holders.
/// </summary>
internal sealed class MutualExclusion : Invariant
{
    protected override string Name => "mutual exclusion";

    public override void Granting(long index, AcquireRequestModel claim)
    {
        List<AcquireRequestModel> holders = claim.View.Holders;
        int permits = claim.Permits + holders.Sum(held => held.Permits);
        bool fits = claim.Permits > 0 ? permits <= claim.Limit && holders.TrueForAll(held => held.Limit == claim.Limit)
            : claim.IsShared ? holders.TrueForAll(held => held.IsShared)
            : holders.Count == 0;
        Require(fits, () => $"entry {index} grants {claim}, which conflicts with: {string.Join("; ", holders)}");
    }
}
