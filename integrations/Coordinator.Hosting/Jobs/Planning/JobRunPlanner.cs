namespace Coordinator.Hosting.Planning;

/// <summary>
/// Determines the next run of a job and its start time. The function is pure, so instances that see the same job state
/// reach the same result. If an instance's view is out of date, the cluster rejects its attempt to start the run.
/// </summary>
internal static class JobRunPlanner
{
    /// <summary>
    /// The maximum start delay for a job run that counts as on time. A run that cannot start within this delay counts
    /// as missed.
    /// </summary>
    public static readonly TimeSpan OnTime = TimeSpan.FromMinutes(1);

    /// <summary>Returns the next action for a job, which is to start a run or to wait.</summary>
    /// <param name="now">The estimated time on the cluster leader's clock.</param>
    public static NextJobAction Next(JobSchedule schedule, JobPlanRules rules, ClusterJobState job, DateTimeOffset now)
    {
        // Wait for an update from the cluster if a run is in progress or the cluster uses a different schedule than
        // this instance.
        if (!job.IsInForce || job.IsRunning)
            return NextJobAction.None;
        JobScheduleHistory timeline = TimelineOf(schedule, job);
        DateTimeOffset? due = job.IsPaused ? null : FindDue(timeline, rules, job, now);
        PendingJobAttempt[] waiting = [.. job.Waiting.Where(one => one.IsManual || !job.IsPaused)];
        // A pending run and a scheduled run can both be due. Normally the run with the later due time starts, and the
        // cluster drops the other one unless it is a rerun. With MissedRuns.RunAll, the earlier run starts first. The
        // restart of a lost run also precedes a run that was delayed by that loss.
        PendingJobAttempt[] preceding =
        [
            .. waiting.Where(one => due is null || (rules.OnMissedRuns == MissedRuns.RunAll
                ? one.Due <= due
                : one.Due >= due || (one.NotBefore <= now && job.WasDuringLostRun(due.Value)))),
        ];
        if (preceding.Where(one => one.NotBefore <= now).MinBy(one => one.Due) is { } first)
            return new NextJobAction(first.Due, now, first.Attempt, timeline.After(Later(first.Due, now))) { Waiting = first };
        // The retry delay of a rerun does not hold up the schedule.
        bool isHeldUp = preceding.Any(one => !one.IsRerun);
        if (due is { } time && !isHeldUp)
            return new NextJobAction(time, now, 1, timeline.After(Later(time, now)));
        DateTimeOffset? next = job.IsPaused || (isHeldUp && rules.OnMissedRuns == MissedRuns.RunAll)
            ? null
            : timeline.After(Later(Floor(rules, job), now));
        DateTimeOffset at = Earlier(waiting.Min(one => one.NotBefore > now ? one.NotBefore : (DateTimeOffset?)null), next);
        return at == DateTimeOffset.MaxValue ? NextJobAction.None : new NextJobAction(null, at, 0, next);
    }

    public static JobScheduleHistory TimelineOf(JobSchedule schedule, ClusterJobState job) =>
        new([.. job.Earlier, new SchedulePeriod(schedule, job.InForceSince, DateTimeOffset.MaxValue)]);

    /// <summary>
    /// Returns the due time of the scheduled run to start now, or <see langword="null"/> if there is none.
    /// </summary>
    public static DateTimeOffset? FindDue(JobScheduleHistory timeline, JobPlanRules rules, ClusterJobState job, DateTimeOffset now)
    {
        DateTimeOffset floor = Floor(rules, job);
        if (rules.OnMissedRuns == MissedRuns.RunAll)
            return timeline.After(floor) is { } first && first <= now ? first : null;
        DateTimeOffset? last = timeline.UpTo(now);
        if (last is null || last <= (job.WasDuringLostRun(last.Value) ? job.DueAfter : floor))
            return null;
        return rules.OnMissedRuns == MissedRuns.Skip && !job.Queued.Contains(last.Value) && now - Later(last.Value, job.FreeSince) > OnTime ? null : last;
    }

    /// <summary>
    /// Returns the cutoff time for scheduled runs. A run that was due at or before this time is no longer started.
    /// </summary>
    private static DateTimeOffset Floor(JobPlanRules rules, ClusterJobState job) =>
        rules is { OnMissedRuns: not MissedRuns.RunAll, OnOverlap: Overlap.Skip } ? Later(job.DueAfter, job.FreeSince) : job.DueAfter;

    private static DateTimeOffset Later(DateTimeOffset a, DateTimeOffset? b) => b > a ? b.Value : a;

    private static DateTimeOffset Earlier(DateTimeOffset? a, DateTimeOffset? b)
    {
        DateTimeOffset first = a ?? DateTimeOffset.MaxValue;
        return b < first ? b.Value : first;
    }
}

/// <summary>The next action for a job.</summary>
/// <param name="Due">The due time of the run to start now, or <see langword="null"/> if there is none.</param>
/// <param name="At">The time at which to start the run or to check again.</param>
/// <param name="Attempt">The one-based attempt number.</param>
/// <param name="NextDue">The schedule's next occurrence after this step.</param>
internal readonly record struct NextJobAction(DateTimeOffset? Due, DateTimeOffset At, int Attempt, DateTimeOffset? NextDue)
{
    /// <summary>No action is needed until the cluster reports a change to the job.</summary>
    public static readonly NextJobAction None = new(null, DateTimeOffset.MaxValue, 0, null);

    /// <summary>
    /// The pending attempt to start, or <see langword="null"/> for the first attempt of a scheduled run.
    /// </summary>
    public PendingJobAttempt? Waiting { get; init; }
}

internal readonly record struct JobPlanRules(MissedRuns OnMissedRuns, Overlap OnOverlap);

/// <summary>
/// The state of a job as reported by the cluster. All times use the estimated clock of the cluster's leader.
/// </summary>
internal sealed record ClusterJobState
{
    /// <summary>Whether the cluster uses this instance's schedule for the job.</summary>
    public bool IsInForce { get; init; } = true;

    /// <summary>The time after which this instance's schedule applies.</summary>
    public DateTimeOffset InForceSince { get; init; }

    /// <summary>The replaced schedules that might have missed runs.</summary>
    public IReadOnlyList<SchedulePeriod> Earlier { get; init; } = [];

    /// <summary>The cutoff time for scheduled runs. Only runs that are due after this time can be started.</summary>
    public DateTimeOffset DueAfter { get; init; }

    public bool IsPaused { get; init; }

    public bool IsRunning { get; init; }

    /// <summary>
    /// The time at which the last run ended, or <see langword="null"/> if it is unknown or there was no run.
    /// </summary>
    public DateTimeOffset? FreeSince { get; init; }

    /// <summary>
    /// The latest lost run, if the job has its own TTL. Such a run blocks its job for minutes after its instance has
    /// died, so a due time in that period does not count as an overlap.
    /// </summary>
    public (DateTimeOffset Start, DateTimeOffset End)? LostRun { get; init; }

    /// <summary>The due times that an instance found in time but had no slot for. They can start late.</summary>
    public IReadOnlyList<DateTimeOffset> Queued { get; init; } = [];

    /// <summary>The pending retries, reruns and manually requested runs.</summary>
    public IReadOnlyList<PendingJobAttempt> Waiting { get; init; } = [];

    public bool WasDuringLostRun(DateTimeOffset due) => LostRun?.Start <= due && due <= LostRun?.End;
}

/// <summary>An attempt that waits in the cluster for an instance to start it.</summary>
/// <param name="Failures">The number of earlier attempts that failed or were stopped.</param>
internal sealed record PendingJobAttempt(DateTimeOffset Due, int Attempt, DateTimeOffset NotBefore, bool IsManual, int Failures = 0, bool IsRerun = false);
