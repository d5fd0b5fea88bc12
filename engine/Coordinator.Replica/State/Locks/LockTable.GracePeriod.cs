using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The part of the table that implements the grace period after a restore. Nothing is granted until all former holders
/// must have detected that they lost their locks (safety rule 19). Waiting requests keep their places, and requests
/// that do not wait fail with <c>GrantsHeldBack</c>.
/// </summary>
/// <remarks>Invariant: the two deadlines are equal below <see cref="FeatureLevels.LeaseGracePeriod"/>.</remarks>
internal sealed partial class LockTable
{
    private readonly GracePeriodDeadline _nextGraceDeadline = new();

    /// <summary>The log time until which sessions are granted nothing, or 0 if they have no grace period.</summary>
    public long GracePeriodEndUs { get; private set; }

    /// <summary>The log time until which no lease is granted, or 0 if leases have no grace period.</summary>
    public long LeaseGracePeriodEndUs { get; private set; }

    /// <summary>The automatic recovery whose grace period is running, or null if only log time counts.</summary>
    public RecoveryClockHistory? Recovery { get; set; }

    public RequestGracePeriod RequestGrace { get; } = new(due);

    /// <summary>Whether the grace period delays any request, or would delay one with a long TTL.</summary>
    public bool HasGracePeriod => GracePeriodEndUs != 0 || LeaseGracePeriodEndUs != 0 || RequestGrace.EndUs != 0;

    /// <summary>Sets both deadlines of the grace period. The value 0 removes a deadline.</summary>
    public void SetGracePeriod(long untilUs, long leasesUntilUs)
    {
        GracePeriodEndUs = untilUs;
        LeaseGracePeriodEndUs = leasesUntilUs;
        due.Remove(_nextGraceDeadline);
        _nextGraceDeadline.DueUs = untilUs == 0 || leasesUntilUs == 0 ? Math.Max(untilUs, leasesUntilUs) : Math.Min(untilUs, leasesUntilUs);
        if (_nextGraceDeadline.DueUs != 0)
            due.Add(_nextGraceDeadline);
        if (!HasGracePeriod)
            Recovery = null;
    }

    /// <summary>Grants nothing until the given time. Existing grants remain (safety rule 35).</summary>
    public void ExtendGracePeriod(long untilUs) => SetGracePeriod(Math.Max(GracePeriodEndUs, untilUs), Math.Max(LeaseGracePeriodEndUs, untilUs));

    /// <summary>Sets the end of the <see cref="RequestGracePeriod"/>, and serves the released waiters.</summary>
    public void SetRequestGracePeriod(long untilUs, long nowUs)
    {
        RequestGrace.SetEnd(untilUs, nowUs);
        foreach (LockClaim waiter in Claims().Where(claim => claim.IsDelayed))
        {
            waiter.IsDelayed = RequestGrace.Delays(waiter, nowUs);
            if (waiter.IsDelayed)
                RequestGrace.ScheduleFor(waiter);
            else
                waiter.Parts.ForEach(part => Touch(part.Resource));
        }

        if (!HasGracePeriod)
            Recovery = null;
    }

    /// <summary>Shortens each deadline to the time that remains according to a report (safety rule 34).</summary>
    public void CreditElapsedTime(ReportClocks report, long nowUs)
    {
        // Log time 0 precedes the first stamp, and a deadline of 0 would not serve the waiters.
        if (Recovery is not { } recovery || recovery.Index != report.RecoveryIndex || nowUs == 0)
            return;

        long elapsedUs = recovery.Add(report);
        if (RequestGrace.EndUs != 0)
            SetRequestGracePeriod(Math.Min(RequestGrace.EndUs, EntryApplyContext.After(nowUs, Math.Max(0, RequestGracePeriod.MaxUs - elapsedUs))), nowUs);

        GracePeriod remaining = recovery.Period.Plus(GracePeriod.ForAll(-elapsedUs)).AtLeast(default);
        long untilUs = Math.Min(GracePeriodEndUs, EntryApplyContext.After(nowUs, remaining.LocksUs));
        if (untilUs < GracePeriodEndUs)
            jobs.ShortenRegistrationDeadline(GracePeriodEndUs, untilUs);

        SetGracePeriod(untilUs, Math.Min(LeaseGracePeriodEndUs, EntryApplyContext.After(nowUs, remaining.LeasesUs)));
        EndGraceDeadlines(nowUs);
    }

    /// <summary>
    /// Ends the grace period after a restore early. Job deadlines that were based on the original end of the grace
    /// period move earlier too.
    /// </summary>
    public StoredCommandResult EndGracePeriod(in EntryApplyContext context)
    {
        if (GracePeriodEndUs != 0)
            jobs.ShortenRegistrationDeadline(GracePeriodEndUs, context.LogTimeUs);
        EndGraceDeadlines(upToUs: long.MaxValue);
        SetRequestGracePeriod(untilUs: 0, context.LogTimeUs);
        return StoredCommandResult.Done();
    }

    private bool IsHeldBack(LockClaim claim) => GracePeriodEndUs != 0 || claim.IsDelayed;

    private StoredCommandResult NotGranted(LockClaim claim)
    {
        // The grace period after a restart leaves the holders in place, and a conflict with them is certain.
        bool meetsHolder = claim.Parts.Exists(part => part.Resource.Holders.Count > 0 && !Fits(part));
        bool isHeldBack = claim.IsDelayed || (GracePeriodEndUs != 0 && !meetsHolder);
        return isHeldBack ? StoredCommandResult.Rejected(ErrorCode.GrantsHeldBack) : StoredCommandResult.NotAcquired;
    }

    private void EndGraceDeadlines(long upToUs)
    {
        bool servesWaiters = GracePeriodEndUs != 0 && GracePeriodEndUs <= upToUs;
        SetGracePeriod(servesWaiters ? 0 : GracePeriodEndUs, LeaseGracePeriodEndUs <= upToUs ? 0 : LeaseGracePeriodEndUs);
        if (!servesWaiters)
            return;

        foreach (BlockSortedMap<string, LockResource, OrdinalKeyComparer> resources in _byKind)
        {
            foreach (LockResource resource in resources.All())
                Touch(resource);
        }
    }
}

/// <summary>
/// The next deadline of the grace period after a restore. Its order relative to other objects with the same
/// deadline does not matter.
/// </summary>
internal sealed class GracePeriodDeadline() : ExpiringItem(id: 0);
