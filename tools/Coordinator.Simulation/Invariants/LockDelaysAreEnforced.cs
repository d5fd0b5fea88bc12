namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a resource is not granted during a dead holder's lock delay or during a minimum hold time, measured in
/// log time.
/// </summary>
internal sealed class LockDelaysAreEnforced(LockReferenceModel ledger) : Invariant
{
    protected override string Name => "lock delays";

    public override void Granting(long index, AcquireRequestModel claim) => Require(
        claim.View.BlockedUntilUs <= ledger.LogTimeUs
            && !claim.View.Holders.Exists(held => held.AtLeastUs > 0 && held.SinceUs + held.AtLeastUs > ledger.LogTimeUs),
        () => $"entry {index} grants {claim} at {ledger.LogTimeUs}, but the resource is blocked until {claim.View.BlockedUntilUs}");
}
