using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that every queue grants its waiting requests in log order (safety rule 20). Three kinds of requests can skip
/// ahead. The first is an upgrade to a write lock. The second is the candidate that receives leadership in a handover.
/// The third is a request that is allowed to overtake a multi-resource request.
/// </summary>
internal sealed class GrantsFollowQueueOrder(LockReferenceModel ledger) : Invariant
{
    protected override string Name => "first in, first out";

    public override void Granting(long index, AcquireRequestModel claim)
    {
        if (claim.IsUpgrade)
            return;
        AcquireRequestModel? passed = claim.View.Waiting
            .TakeWhile(ahead => ahead.WaitIndex != claim.WaitIndex && !IsBlockedBy(ahead, claim.SessionId))
            .FirstOrDefault(ahead => !Yields(ahead));
        Require(passed is null, () => $"entry {index} grants {claim} ahead of the earlier waiter {passed}");
    }

    private bool Yields(AcquireRequestModel waiter) => ledger.CanBePassed(waiter)
        && (ledger.LogTimeUs - waiter.SinceUs < ReservationRules.DelayUs
            || ReservationRules.NextYieldUs(waiter.SinceUs, ledger.PreviousLogTimeUs) <= ledger.LogTimeUs);

    private bool IsBlockedBy(AcquireRequestModel waiter, long session) => ledger.CanBePassed(waiter) && ledger.Waiting
        .Where(part => part.WaitIndex == waiter.WaitIndex)
        .SelectMany(part => part.View.Holders.Concat(part.View.Waiting))
        .Any(other => other.SessionId == session && (other.WaitIndex < waiter.WaitIndex || other is { IsUpgrade: true, IsHeld: true }));
}
