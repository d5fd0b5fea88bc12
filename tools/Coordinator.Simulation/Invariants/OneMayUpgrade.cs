namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Of a lock's readers one at most has the right to upgrade, and while it has, no other waits for an upgrade: so nobody who
/// upgrades waits for somebody who waits for it.
/// </summary>
internal sealed class OneMayUpgrade : Invariant
{
    protected override string Name => "one may upgrade";

    public override void Granting(long index, ObservedClaim claim) => Require(
        !claim.IsUpgradeable || Rival(claim) is null, () => $"entry {index} grants {claim}, which may upgrade, beside {Rival(claim)}");

    public override void Waits(long index, ObservedClaim claim, bool refusedAsDeadlock) => Require(
        !claim.IsUpgrade || Rival(claim) is null, () => $"entry {index} lets {claim} wait for its upgrade, beside {Rival(claim)}");

    private static ObservedClaim? Rival(ObservedClaim claim) => claim.View.Holders.Concat(claim.View.Waiting).FirstOrDefault(
        other => other.SessionId != claim.SessionId && (other.IsHeld ? other.IsUpgradeable : other.IsUpgrade));
}
