using Coordinator.Contracts;

namespace Coordinator.Replica.State.Jobs;

/// <summary>
/// Queues the runs that users request. A repeated request for a waiting run only ends that run's delay.
/// </summary>
internal static class ManualRunQueue
{
    /// <summary>
    /// The number of waiting requests at which a further request is rejected. A user can rerun all failures at once.
    /// </summary>
    public const int MaxReruns = JobRules.RetainedFailures;

    /// <summary>
    /// The upper bound of <see cref="Job.Requested"/>. It leaves room for two manual runs, and for the retry of the
    /// rerun that was in progress when the limit was reached.
    /// </summary>
    public const int MaxRequested = MaxReruns + 3;

    private const int MaxRerunsWithoutFailures = 20;

    /// <summary>The times at which schedules are due are practically always multiples of this interval.</summary>
    private const long ScheduleResolutionMs = 100;

    /// <summary>Queues a run for the current time, or joins an equal run that is waiting.</summary>
    public static StoredCommandResult Request(Job job, ChangeJob change, in EntryApplyContext context)
    {
        string argument = change.Change == JobChange.RunWithArgument ? change.Argument : "";
        bool hasId = context.Level >= FeatureLevels.JobRunRequests && (change.KeepRetry || argument.Length > 0);
        if (!hasId)
        {
            RequestWithoutId(job, change, context);
            return StoredCommandResult.Done();
        }

        JobRunKind kind = argument.Length > 0 ? JobRunKind.Rerun : JobRunKind.Extra;
        if (job.Requested.Find(waiting => waiting.Due.Kind == kind && waiting.Due.Argument == argument) is { } equal)
        {
            // The waiting run can date from a lower feature level. The new caller gets all retries of the job.
            long runId = equal.Due.RunId == 0 ? context.Index : equal.Due.RunId;
            Replace(job, equal.Due with { RunId = runId, Failures = 0 }, Math.Min(equal.NotBeforeUs, context.LogTimeUs));
            return StoredCommandResult.Done(runId) with { Floor = runId };
        }

        if (job.Requested.Count >= MaxReruns)
            return StoredCommandResult.Rejected(ErrorCode.TooManyWaiters);

        long dueMs = FindFreeDueTime(job, change.AsOfUnixMs, avoidsSchedule: argument.Length > 0);
        job.AddWaiting(new WaitingJobRun(new JobRunAttempt(dueMs, Attempt: 1, kind, RunId: context.Index, Argument: argument), context.LogTimeUs));
        return StoredCommandResult.Done(context.Index);
    }

    /// <summary>
    /// Queues a further attempt for a due time. The attempt has all retries of the job available again, and keeps the
    /// ID and the argument of a requested run.
    /// </summary>
    public static ErrorCode Rerun(Job job, ChangeJob change, JobFailureLog failures, in EntryApplyContext context)
    {
        long dueMs = change.DueUnixMs;
        WaitingJobRun? waiting = job.FindWaiting(dueMs);
        if (waiting is null && dueMs > Math.Max(change.AsOfUnixMs, job.DueAfterMs))
            return ErrorCode.RunNotDue;
        if (job.Run?.Due.DueMs == dueMs)
            return ErrorCode.RunAlreadyStarted;
        int maxReruns = context.Level >= FeatureLevels.JobFailures ? MaxReruns : MaxRerunsWithoutFailures;
        if (waiting is not { Due.Kind: JobRunKind.Rerun } && job.Requested.Count >= maxReruns)
            return ErrorCode.TooManyWaiters;
        CompletedJobRun? last = job.Past.FindLast(past => past.Run.Due.DueMs == dueMs) ?? failures.Find(job.Name, dueMs)?.Past;
        JobRunAttempt? earlier = last?.Run.Due ?? job.Outcomes.FindDueAt(dueMs)?.Run;
        JobRunAttempt? same = waiting?.Due ?? earlier;
        if (same is null && MightHaveHadArgument(job, dueMs))
            return ErrorCode.RunNotFound;

        int attempt = waiting?.Due.Attempt ?? (earlier?.Attempt ?? 0) + 1;
        // The rerun can be canceled, and a scheduled run that never reached an instance would then leave no record.
        if (context.Level >= FeatureLevels.JobCancellation)
            job.Ledger.Dropped(waiting, SkipReason.Missed);
        Replace(job, new JobRunAttempt(dueMs, attempt, JobRunKind.Rerun, RunId: same?.RunId ?? 0, Argument: same?.Argument ?? ""), context.LogTimeUs);
        return ErrorCode.Ok;
    }

    /// <summary>Without its argument, a run for one item would become a run for all items.</summary>
    private static bool MightHaveHadArgument(Job job, long dueMs) => dueMs <= job.Outcomes.DiscardedArgumentMs && dueMs % ScheduleResolutionMs != 0;

    /// <summary>
    /// Returns the first time that identifies no other run. Failures, reruns and cancellations name a run by that time.
    /// </summary>
    private static long FindFreeDueTime(Job job, long unixMs, bool avoidsSchedule)
    {
        long dueMs = job.Started.FirstFree(Math.Max(unixMs, job.DueAfterMs + 1));
        while (IsInUse(dueMs) || Overtakes(dueMs) || (avoidsSchedule && dueMs % ScheduleResolutionMs == 0))
            dueMs = job.Started.FirstFree(dueMs + 1);
        return dueMs;

        bool IsInUse(long ms) => job.Requested.Exists(waiting => waiting.Due.DueMs == ms)
            || (job.Run?.Due is { HasArgument: true } running && running.DueMs == ms) || job.Outcomes.FindDueAt(ms) is not null;

        // Instances start the earliest due time first, and an earlier request can have been moved to a later time.
        bool Overtakes(long ms) =>
            job.Requested.Exists(waiting => waiting.Due.RunId != 0 && waiting.Due.DueMs - ms is > 0 and <= ScheduleResolutionMs);
    }

    private static void RequestWithoutId(Job job, ChangeJob change, in EntryApplyContext context)
    {
        if (job.AllWaiting.FirstOrDefault(waiting => waiting.Due.Kind is JobRunKind.Manual or JobRunKind.Extra) is { } requested)
        {
            Replace(job, requested.Due, Math.Min(requested.NotBeforeUs, context.LogTimeUs));
            return;
        }
        long dueMs = FindFreeDueTime(job, change.AsOfUnixMs, avoidsSchedule: false);
        JobRunKind kind = change.KeepRetry && context.Level >= FeatureLevels.JobReruns ? JobRunKind.Extra : JobRunKind.Manual;
        if (kind == JobRunKind.Manual)
            job.DropWaiting(SkipReason.Missed);
        job.AddWaiting(new WaitingJobRun(new JobRunAttempt(dueMs, Attempt: 1, kind), context.LogTimeUs));
    }

    private static void Replace(Job job, JobRunAttempt run, long notBeforeUs)
    {
        job.RemoveWaiting(waiting => waiting.DueMs == run.DueMs);
        job.AddWaiting(new WaitingJobRun(run, notBeforeUs));
    }
}
