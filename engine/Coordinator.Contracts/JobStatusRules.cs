namespace Coordinator.Contracts;

/// <summary>
/// Decides whether a waiting run can start and whether a job has failed. The replica, the HTTP API, the application
/// instances and coordctl share these decisions.
/// </summary>
internal static class JobStatusRules
{
    /// <summary>The schedule of a job that runs only on request.</summary>
    public const string ManualSchedule = "@manual";

    /// <summary>
    /// Returns whether a waiting attempt can still start. The attempt of a scheduled run never starts after a pause,
    /// because resuming the job drops it.
    /// </summary>
    /// <remarks>The replica admits runs by this rule, so a change requires a new feature level.</remarks>
    public static bool CanStart(bool isRequested, bool isJobPaused) => isRequested || !isJobPaused;

    /// <summary>
    /// Returns the run that failed and will not be retried, or <see langword="null"/>. A failure before the job was
    /// last resumed is ignored, because the operator then already knows about it.
    /// </summary>
    /// <param name="job">A description that includes at least the latest past run.</param>
    public static JobRunInfo? FindFailed(JobInfo job)
    {
        // Requested runs are listed first, so no other waiting run can start if this one cannot.
        bool isWaiting = job.Pending is { } pending && CanStart(pending.AskedFor, job.Paused);
        if (isWaiting || job is not { Run: null, FailureCleared: false, Runs: [{ Outcome: not RunOutcome.Succeeded } last, ..] })
            return job.Unrepaired;

        // The last retry of a requested run can follow a later request, which has a later due time.
        bool isOfManualJob = job is { Schedule: ManualSchedule, ResumedUnixMs: > 0 } && last.DueUnixMs > job.ResumedUnixMs;
        return last.Rerun || isOfManualJob || last.DueUnixMs >= job.DueAfterUnixMs ? last : job.Unrepaired;
    }
}
