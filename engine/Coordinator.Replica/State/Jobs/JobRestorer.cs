using Coordinator.Contracts;

namespace Coordinator.Replica.State.Jobs;

/// <summary>Copies jobs from a backup, or from a database that might have lost its latest log entries.</summary>
/// <remarks>
/// The saved state does not show which runs took place later. From feature level 11, the job continues after its last
/// recorded run, and every attempt that might have started in a lost entry is treated as a lost run (safety rule 29).
/// Below that level, a run counts as started if it was due before the next registration of the job.
/// </remarks>
internal static class JobRestorer
{
    /// <summary>Copies the jobs and their failures, without followers. A run in progress counts as lost.</summary>
    /// <param name="gracePeriodEndUs">The log time at which the grace period after the restore ends.</param>
    /// <param name="lostUntilMs">
    /// A Unix time at or after the restore, or <see langword="null"/> if no log entry was lost.
    /// </param>
    public static void Copy(CoordinationState saved, JobTable jobs, long gracePeriodEndUs, long? lostUntilMs)
    {
        jobs.Failures.CopyFrom(saved.Jobs.Failures);
        List<string> dropped = [];
        foreach (Job before in saved.Jobs.ByName.All())
        {
            Job job = Of(before, saved.FeatureLevel, gracePeriodEndUs, lostUntilMs);
            jobs.Restore(job);
            if (before.Run is not null && saved.FeatureLevel >= FeatureLevels.JobFailures)
                dropped.AddRange(jobs.Failures.Add(job.Name, job.Past[^1], saved.LogTimeUs, exceptionType: "", stackTrace: ""));
        }

        if (saved.FeatureLevel >= FeatureLevels.JobFailureTracking)
            jobs.CountDropped(dropped, saved.LogTimeUs);
    }

    private static Job Of(Job before, int level, long gracePeriodEndUs, long? lostUntilMs)
    {
        var job = new Job(before.Id, before.Name)
        {
            Owner = before.Owner,
            Schedule = before.Schedule,
            Version = before.Version,
            ScheduleSinceMs = before.ScheduleSinceMs,
            NextDueMs = before.NextDueMs,
            IsPaused = before.IsPaused,
            IsOnce = before.IsOnce,
            DisabledFromMs = before.DisabledFromMs,
            LastSuccessUs = before.LastSuccessUs,
            LastUsedUs = before.LastUsedUs,
            ChangedIndex = before.ChangedIndex,
            DroppedFailures = before.DroppedFailures,
            DueUs = EntryApplyContext.After(gracePeriodEndUs, JobTable.ReturnUs),
        };
        foreach (TimeRange started in before.Started.Ranges)
            job.Started.Add(started);

        job.Replaced.AddRange(before.Replaced);
        job.Canceled.AddRange(before.Canceled);
        job.Past.AddRange(before.Past);
        job.Outcomes.DiscardedArgumentMs = before.Outcomes.DiscardedArgumentMs;
        foreach (RequestedRunOutcome outcome in before.Outcomes.OldestFirst)
            job.Outcomes.Record(outcome);
        if (before.Run is { } run)
            JobTable.AddPast(job, new CompletedJobRun(run, Math.Max(run.StartedUs, before.LastUsedUs), EndedMs: 0, RunOutcome.Lost, ""));
        if (level >= FeatureLevels.JobReruns)
            KeepMissedRuns(before, job, lostUntilMs);

        return job;
    }

    private static void KeepMissedRuns(Job before, Job job, long? lostUntilMs)
    {
        job.SkippedToMs = before.SkippedToMs;
        job.Ledger.CopyFrom(before.Ledger);
        job.Earlier.AddRange(before.Earlier);

        // A time that precedes the job's own records cannot be the time of the restore. The first command for the job
        // then sets the bound.
        job.UnknownUntilMs = lostUntilMs switch
        {
            null => before.UnknownUntilMs,
            { } untilMs when untilMs >= Math.Max(before.DueAfterMs, before.SkippedToMs) => untilMs,
            _ => AccessRules.UnixMsMax,
        };
        foreach (WaitingJobRun waiting in before.AllWaiting)
            job.AddWaiting(waiting with { IsUnknown = waiting.IsUnknown || lostUntilMs is not null });
        if (before is { Run: { IsAgainIfLost: true } run, IsStopRequested: false })
            JobTable.StartAgain(job, RunOutcome.Lost, afterUs: 0, run.Due, before.LastUsedUs);
    }
}
