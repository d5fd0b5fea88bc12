namespace Coordinator.Hosting.Planning;

/// <summary>
/// Determines the next run of a job and its start time. The function is pure, so instances that see the same job state
/// reach the same result. If an instance's view is out of date, the cluster rejects its attempt to start the run.
/// </summary>
internal static class JobPlan
{
    /// <summary>
    /// The maximum start delay for a job run that counts as on time. A run that cannot start within this delay counts
    /// as missed.
    /// </summary>
    public static readonly TimeSpan OnTime = TimeSpan.FromMinutes(1);

    /// <summary>Returns the next action for a job, which is to start a run or to wait.</summary>
    /// <param name="now">The estimated time on the cluster leader's clock.</param>
    public static JobStep Next(JobSchedule schedule, PlanRules rules, JobView job, DateTimeOffset now)
    {
        // Wait for an update from the cluster if a run is in progress or the cluster uses a different schedule than
        // this instance.
        if (!job.IsInForce || job.IsRunning)
            return JobStep.None;
        WaitingAttempt? waiting = job.Waiting is { } one && (one.IsAskedFor || !job.IsPaused) ? one : null;
        DateTimeOffset? due = job.IsPaused ? null : FindDue(schedule, rules, job, now);
        // A pending run (a retry or a manual run) and a scheduled run can both be due. Normally the run with the later
        // due time replaces the other run. With MissedRuns.RunAll, the run with the earlier due time starts first.
        bool isWaitingFirst = waiting is not null
            && (due is null || (rules.OnMissedRuns == MissedRuns.RunAll ? waiting.Due <= due : waiting.Due >= due));
        if (isWaitingFirst && waiting!.NotBefore <= now)
            return new JobStep(waiting.Due, now, waiting.Attempt, schedule.After(Later(waiting.Due, now)));
        if (due is { } time && !isWaitingFirst)
            return new JobStep(time, now, 1, schedule.After(Later(time, now)));
        DateTimeOffset? next = job.IsPaused || (isWaitingFirst && rules.OnMissedRuns == MissedRuns.RunAll)
            ? null
            : schedule.After(Later(Floor(rules, job), now));
        DateTimeOffset at = Earlier(waiting?.NotBefore, next);
        return at == DateTimeOffset.MaxValue ? JobStep.None : new JobStep(null, at, 0, next);
    }

    /// <summary>
    /// Returns the due time of the scheduled run to start now, or <see langword="null"/> if there is none.
    /// </summary>
    private static DateTimeOffset? FindDue(JobSchedule schedule, PlanRules rules, JobView job, DateTimeOffset now)
    {
        DateTimeOffset floor = Floor(rules, job);
        if (rules.OnMissedRuns == MissedRuns.RunAll)
        {
            // Merge all occurrences that precede the time when the current schedule took effect into a single run.
            DateTimeOffset? before = schedule.UpTo(job.InForceSince < now ? job.InForceSince : now);
            DateTimeOffset? first = before > floor ? before : schedule.After(floor);
            return first <= now ? first : null;
        }
        DateTimeOffset? last = schedule.UpTo(now);
        if (last is null || last <= floor)
            return null;
        return rules.OnMissedRuns == MissedRuns.Skip && now - Later(last.Value, job.FreeSince) > OnTime ? null : last;
    }

    /// <summary>
    /// Returns the cutoff time for scheduled runs. A run that was due at or before this time is no longer started.
    /// </summary>
    private static DateTimeOffset Floor(PlanRules rules, JobView job) =>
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
internal readonly record struct JobStep(DateTimeOffset? Due, DateTimeOffset At, int Attempt, DateTimeOffset? NextDue)
{
    /// <summary>No action is needed until the cluster reports a change to the job.</summary>
    public static readonly JobStep None = new(null, DateTimeOffset.MaxValue, 0, null);
}

internal readonly record struct PlanRules(MissedRuns OnMissedRuns, Overlap OnOverlap);

/// <summary>
/// The state of a job as reported by the cluster. All times use the estimated clock of the cluster's leader.
/// </summary>
internal sealed record JobView
{
    /// <summary>Whether the cluster uses this instance's schedule for the job.</summary>
    public bool IsInForce { get; init; } = true;

    public DateTimeOffset InForceSince { get; init; }

    /// <summary>The cutoff time for scheduled runs. Only runs that are due after this time can be started.</summary>
    public DateTimeOffset DueAfter { get; init; }

    public bool IsPaused { get; init; }

    public bool IsRunning { get; init; }

    /// <summary>
    /// The time at which the last run ended, or <see langword="null"/> if it is unknown or there was no run.
    /// </summary>
    public DateTimeOffset? FreeSince { get; init; }

    /// <summary>The pending retry or manually requested run, or <see langword="null"/> if there is none.</summary>
    public WaitingAttempt? Waiting { get; init; }
}

internal sealed record WaitingAttempt(DateTimeOffset Due, int Attempt, DateTimeOffset NotBefore, bool IsAskedFor);
