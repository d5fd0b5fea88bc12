namespace Coordinator.Replica.State;

/// <summary>
/// Maximum holds. A session that holds a name several times holds it as long as the longest of its holds lasts. Below feature level 10 all
/// of them end with the first one.
/// </summary>
internal sealed partial class HoldingTable
{
    private static long EndOfHold(long maxHoldUs, long sinceUs) =>
        maxHoldUs > 0 ? ApplyContext.After(sinceUs, maxHoldUs) : long.MaxValue;

    /// <summary>Log time at which the time of that acquire's hold is over, however long others of the session last.</summary>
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

    /// <summary>One of its holds has begun, or has ended.</summary>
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
    /// After one of the holds has ended: whether it was the last. The others may have had their time, and lasted for its sake alone.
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
