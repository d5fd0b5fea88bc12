namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that at most one reader holds a lock in upgradeable mode, and that no other reader waits for an upgrade
/// during that time. Two upgrades therefore never wait for each other.
/// </summary>
internal sealed class AtMostOneUpgradeableReader : Invariant
{
    protected override string Name => "at most one upgrader";

    public override void Granting(long index, AcquireRequestModel claim) => Require(
        !claim.IsUpgradeable || Rival(claim) is null, () => $"entry {index} grants the upgradeable {claim}, which conflicts with {Rival(claim)}");

    public override void Waits(long index, AcquireRequestModel claim, bool rejectedAsDeadlock) => Require(
        !claim.IsUpgrade || Rival(claim) is null, () => $"entry {index} queues the upgrade {claim}, which conflicts with {Rival(claim)}");

    private static AcquireRequestModel? Rival(AcquireRequestModel claim) => claim.View.Holders.Concat(claim.View.Waiting).FirstOrDefault(
        other => other.SessionId != claim.SessionId && (other.IsHeld ? other.IsUpgradeable : other.IsUpgrade));
}
