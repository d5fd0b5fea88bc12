namespace Coordinator.Replica.State;

/// <summary>Blocks a resource during the lock delay after a holder's death, and during a minimum hold time.</summary>
internal sealed partial class LockTable
{
    private void ApplyLockDelay(LockClaim claim, in EntryApplyContext context)
    {
        if (claim.LockDelayUs == 0)
            return;
        foreach (PerResourceLockClaim part in claim.Parts)
            Delay(part.Resource, EntryApplyContext.After(context.LogTimeUs, claim.LockDelayUs), context.Index);
    }

    private void Delay(LockResource resource, long untilUs, long entryIndex)
    {
        if (resource.Delay is { } delay)
        {
            if (untilUs > delay.DueUs)
                due.Postpone(delay, untilUs);
            return;
        }
        DelayedCount++;
        resource.Delay = new LockDelay(resource, entryIndex) { DueUs = untilUs };
        due.Add(resource.Delay);
    }

    private void EndDelay(LockDelay delay)
    {
        DelayedCount--;
        due.Remove(delay);
        delay.Resource.Delay = null;
        Touch(delay.Resource);
    }

    /// <summary>
    /// Blocks other requests for a lock until its minimum hold time ends. Called when the holder releases or downgrades
    /// the lock.
    /// </summary>
    private void ApplyMinimumHold(PerResourceLockClaim part, in EntryApplyContext context)
    {
        if (IsWithinMinimumHold(part.Claim, context))
            Delay(part.Resource, MinimumHoldEndOf(part.Claim), context.Index);
    }

    private static bool IsWithinMinimumHold(LockClaim claim, in EntryApplyContext context) =>
        claim.AtLeastUs > 0 && MinimumHoldEndOf(claim) > context.LogTimeUs;

    private static long MinimumHoldEndOf(LockClaim claim) => EntryApplyContext.After(claim.SinceUs, claim.AtLeastUs);
}
