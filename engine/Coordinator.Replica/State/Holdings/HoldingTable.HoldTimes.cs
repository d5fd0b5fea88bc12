namespace Coordinator.Replica.State;

/// <summary>
/// Implements maximum hold times. A session with several holds on one name keeps the lock until the last hold ends.
/// Below feature level 10, all holds end with the first one.
/// </summary>
internal sealed partial class HoldingTable
{
    private static long EndOfHold(long maxHoldUs, long sinceUs) =>
        maxHoldUs > 0 ? ApplyContext.After(sinceUs, maxHoldUs) : long.MaxValue;

    /// <summary>
    /// Returns the log time at which one acquire's hold ends, regardless of the session's other holds.
    /// </summary>
    public static long EndOfHold(ClaimPart part, long acquireRequestId) =>
        part.Reentries?.Find(reentry => reentry.RequestId == acquireRequestId) is { EndsUs: not 0 } entered ? entered.EndsUs : EndOfOwn(part.Claim);

    private static long EndOfOwn(Claim claim) => EndOfHold(claim.MaxHoldUs, claim.SinceUs);

    private static long EndOf(ClaimPart part)
    {
        long own = EndOfOwn(part.Claim);
        long last = part.IsOwnOver ? 0 : own;
        foreach (Reentry reentry in part.Reentries ?? [])
            last = Math.Max(last, reentry.EndsUs == 0 ? own : reentry.EndsUs);
        return last;
    }

    private static long EndOf(Claim claim)
    {
        long first = long.MaxValue;
        foreach (ClaimPart part in claim.Parts)
            first = Math.Min(first, EndOf(part));
        return first;
    }

    /// <summary>Updates a claim's deadline after one of its holds began or ended.</summary>
    private void SetEnd(Claim claim)
    {
        long endUs = EndOf(claim);
        if (claim.DueUs == endUs)
            return;
        due.Remove(claim);
        claim.DueUs = endUs;
        if (endUs != long.MaxValue)
            due.Add(claim);
    }

    /// <summary>
    /// Returns whether no live hold remains after one hold ended. The other holds may have expired already and been
    /// kept only because of that hold.
    /// </summary>
    private bool IsLeftByAll(ClaimPart part, in ApplyContext context)
    {
        if (part.Holds > 0 && EndOf(part) > context.LogTimeUs)
        {
            SetEnd(part.Claim);
            return false;
        }
        part.IsOwnOver = true;
        part.Reentries = null;
        return true;
    }
}
