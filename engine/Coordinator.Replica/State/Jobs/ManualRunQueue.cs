using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Queues the runs that users request. A repeated request for a waiting run only ends that run's delay.
/// </summary>
internal static class ManualRunQueue
{
    /// <summary>
    /// The number of waiting requests at which a further rerun is rejected. A user can rerun all failures at once.
    /// </summary>
    public const int MaxReruns = JobRules.RetainedFailures;

    /// <summary>
    /// The upper bound of <see cref="Job.Requested"/>. It leaves room for two manual runs, and for the retry of the
    /// rerun that was in progress when the limit was reached.
    /// </summary>
    public const int MaxRequested = MaxReruns + 3;

    private const int MaxRerunsWithoutFailures = 20;

    public static void RunNow(Job job, ChangeJob change, in EntryApplyContext context)
    {
        if (job.AllWaiting.FirstOrDefault(waiting => waiting.Due.Kind is JobRunKind.Manual or JobRunKind.Extra) is { } asked)
        {
            Replace(job, asked.Due, Math.Min(asked.NotBeforeUs, context.LogTimeUs));
            return;
        }
        long dueMs = job.Started.FirstFree(Math.Max(change.AsOfUnixMs, job.DueAfterMs + 1));
        while (job.Requested.Exists(waiting => waiting.Due.DueMs == dueMs))
            dueMs = job.Started.FirstFree(dueMs + 1);
        JobRunKind kind = change.KeepRetry && context.Level >= FeatureLevels.JobReruns ? JobRunKind.Extra : JobRunKind.Manual;
        if (kind == JobRunKind.Manual)
            job.DropWaiting(SkipReason.Missed);
        job.AddWaiting(new WaitingJobRun(new JobRunAttempt(dueMs, Attempt: 1, kind), context.LogTimeUs));
    }

    /// <summary>
    /// Queues a further attempt for a due time. The attempt has all retries of the job available again.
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
        int attempt = waiting?.Due.Attempt ?? (last?.Run.Due.Attempt ?? 0) + 1;
        // The rerun can be canceled, and a scheduled run that never reached an instance would then leave no record.
        if (context.Level >= FeatureLevels.JobCancellation)
            job.Ledger.Dropped(waiting, SkipReason.Missed);
        Replace(job, new JobRunAttempt(dueMs, attempt, JobRunKind.Rerun), context.LogTimeUs);
        return ErrorCode.Ok;
    }

    private static void Replace(Job job, JobRunAttempt run, long notBeforeUs)
    {
        job.RemoveWaiting(waiting => waiting.DueMs == run.DueMs);
        job.AddWaiting(new WaitingJobRun(run, notBeforeUs));
    }
}
