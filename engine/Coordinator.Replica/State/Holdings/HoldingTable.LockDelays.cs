namespace Coordinator.Replica.State;

/// <summary>Blocks a resource during the lock delay after a holder's death, and during a minimum hold time.</summary>
internal sealed partial class HoldingTable
{
    private void ApplyLockDelay(Claim claim, in ApplyContext context)
    {
        if (claim.LockDelayUs == 0)
            return;
        foreach (ClaimPart part in claim.Parts)
            Delay(part.Resource, ApplyContext.After(context.LogTimeUs, claim.LockDelayUs), context.Index);
    }

    private void Delay(Resource resource, long untilUs, long entryIndex)
    {
        if (resource.Delay is { } delay)
        {
            if (untilUs > delay.DueUs)
                due.Postpone(delay, untilUs);
            return;
        }
        KeptOutCount++;
        resource.Delay = new LockDelay(resource, entryIndex) { DueUs = untilUs };
        due.Add(resource.Delay);
    }

    private void EndDelay(LockDelay delay)
    {
        KeptOutCount--;
        due.Remove(delay);
        delay.Resource.Delay = null;
        Touch(delay.Resource);
    }

    /// <summary>
    /// Blocks other requests for a lock until its minimum hold time ends. Called when the holder releases or downgrades
    /// the lock.
    /// </summary>
    private void KeepForLeastHold(ClaimPart part, in ApplyContext context)
    {
        if (IsBeforeLeastEnd(part.Claim, context))
            Delay(part.Resource, LeastEndOf(part.Claim), context.Index);
    }

    private static bool IsBeforeLeastEnd(Claim claim, in ApplyContext context) =>
        claim.AtLeastUs > 0 && LeastEndOf(claim) > context.LogTimeUs;

    private static long LeastEndOf(Claim claim) => ApplyContext.After(claim.SinceUs, claim.AtLeastUs);
}
