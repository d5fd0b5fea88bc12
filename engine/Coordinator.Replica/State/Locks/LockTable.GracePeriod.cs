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

    private StoredCommandResult NotGranted =>
        GracePeriodEndUs == 0 ? StoredCommandResult.NotAcquired : StoredCommandResult.Rejected(ErrorCode.GrantsHeldBack);

    /// <summary>Sets both deadlines of the grace period. The value 0 removes a deadline.</summary>
    public void SetGracePeriod(long untilUs, long leasesUntilUs)
    {
        GracePeriodEndUs = untilUs;
        LeaseGracePeriodEndUs = leasesUntilUs;
        due.Remove(_nextGraceDeadline);
        _nextGraceDeadline.DueUs = untilUs == 0 || leasesUntilUs == 0 ? Math.Max(untilUs, leasesUntilUs) : Math.Min(untilUs, leasesUntilUs);
        if (_nextGraceDeadline.DueUs != 0)
            due.Add(_nextGraceDeadline);
        else
            Recovery = null;
    }

    /// <summary>Shortens each deadline to the time that remains according to a report (safety rule 34).</summary>
    public void CreditElapsedTime(ReportClocks report, long nowUs)
    {
        // Log time 0 precedes the first stamp, and a deadline of 0 would not serve the waiters.
        if (Recovery is not { } recovery || recovery.Index != report.RecoveryIndex || nowUs == 0)
            return;

        GracePeriod remaining = recovery.Add(report);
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
        return StoredCommandResult.Done();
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
