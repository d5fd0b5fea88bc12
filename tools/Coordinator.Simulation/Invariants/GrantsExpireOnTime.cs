using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a grant ends exactly when its maximum hold time or lease TTL has passed in log time, neither earlier nor
/// later.
/// </summary>
internal sealed class GrantsExpireOnTime(LockReferenceModel ledger) : Invariant
{
    protected override string Name => "grants expire on time";

    public override void RanOut(long index, AcquireRequestModel claim) => Require(
        claim.EndsUs <= ledger.LogTimeUs, () => $"entry {index} ends {claim} at {ledger.LogTimeUs}, before its deadline {claim.EndsUs}");

    public override void Committed(SimulatedPeerProcess process, CommittedEntry entry) => Check(entry.Index);

    public void Check(long index)
    {
        foreach (AcquireRequestModel held in ledger.Held)
            Require(held.EndsUs > ledger.LogTimeUs, () => $"after entry {index} at {ledger.LogTimeUs}, {held} is still held past its deadline {held.EndsUs}");
    }
}
