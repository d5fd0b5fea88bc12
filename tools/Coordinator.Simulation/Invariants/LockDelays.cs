namespace Coordinator.Simulation.Invariants;

/// <summary>
/// After a holder's death nobody is granted what it held, for as long as it had asked, in log time; nor what it holds at least for a time.
/// </summary>
internal sealed class LockDelays(HoldingLedger ledger) : Invariant
{
    protected override string Name => "lock delays";

    public override void Granting(long index, ObservedClaim claim) => Require(
        claim.View.KeptOutUntilUs <= ledger.LogTimeUs
            && !claim.View.Holders.Exists(held => held.AtLeastUs > 0 && held.SinceUs + held.AtLeastUs > ledger.LogTimeUs),
        () => $"entry {index} grants {claim} at {ledger.LogTimeUs}, kept from everybody until {claim.View.KeptOutUntilUs}");
}
