namespace Coordinator.Simulation.Invariants;

/// <summary>Checks that nothing is granted to a session that has ended (safety rule 17).</summary>
internal sealed class NoGrantToEndedSession(LockReferenceModel ledger) : Invariant
{
    protected override string Name => "no grant to an ended session";

    public override void Granting(long index, AcquireRequestModel claim) => Require(
        claim.SessionId == 0 || ledger.IsAlive(claim.SessionId),
        () => $"entry {index} grants {claim}, whose session has ended");
}
