using Coordinator.Contracts;
using Coordinator.Replica.State.Locks;

namespace Coordinator.Replica.State.Jobs;

/// <summary>
/// The part of the job table that manages runs. A run begins when the job's lock is granted, and ends when that lock is
/// released or lost.
/// </summary>
/// <remarks>
/// Two runs of a job never overlap, and the run for each due time is started once. A run is started again in only three
/// cases (safety rule 29). Its holder handed the run over to another instance, the holder requested a retry of a lost,
/// failed or stopped attempt, or a user requested a rerun.
/// </remarks>
internal sealed partial class JobTable
{
    public const int RetainedRuns = 20;

    private const string UnknownMessage = "It is unknown whether this run took place, because the cluster was restored or its database failed over.";
    private const long MaxClockSkewMs = 60_000;
    private const long FirstLossWaitUs = 10_000_000;
    private const long LossWaitMaxUs = 300_000_000;

    /// <summary>Applies a user's change. For a stop, the caller must request the release of the run's lock.</summary>
    public StoredCommandResult Change(ChangeJob change, in EntryApplyContext context)
    {
        if (Find(change.Name) is not { } job)
            return StoredCommandResult.Rejected(ErrorCode.JobNotFound);

        AlignWithClock(job, change.AsOfUnixMs, firstDueMs: 0, context);
        StoredCommandResult result = StoredCommandResult.Done();
        switch (change.Change)
        {
            case JobChange.Remove when job.Followers.Count > 0 || job.Run is not null:
                return StoredCommandResult.Rejected(ErrorCode.JobInUse);
            case JobChange.Remove:
                Remove(job);
                return StoredCommandResult.Done();
            case JobChange.StopRun:
                return StoredCommandResult.Done(TokenOfRunToStop(job, change.Token));
            case JobChange.DismissFailure:
                return StoredCommandResult.Done(Dismiss(job, change.DueUnixMs, context) ? 1 : 0);
            case JobChange.CancelWaiting:
                return StoredCommandResult.Done(CancelWaiting(job, change.DueUnixMs, context));
            case JobChange.Pause:
                job.IsPaused = true;
                break;
            case JobChange.Resume when job.IsPaused:
                job.IsPaused = false;
                SkipTo(job, change.AsOfUnixMs, SkipReason.Paused);
                break;
            case JobChange.RunNow or JobChange.RunWithArgument or JobChange.Rerun when job.IsDisabled && context.Level >= FeatureLevels.DisabledJobs:
                return StoredCommandResult.Rejected(ErrorCode.JobDisabled);
            case JobChange.RunNow or JobChange.RunWithArgument:
                result = ManualRunQueue.Request(job, change, context);
                if (result.Error != ErrorCode.Ok)
                    return result;
                break;
            case JobChange.Rerun:
                if (ManualRunQueue.Rerun(job, change, Failures, context) is not ErrorCode.Ok and var rejected)
                    return StoredCommandResult.Rejected(rejected);
                break;
        }

        NoteChange(job, context);
        size.Count(job);
        return result;
    }

    /// <summary>Returns the token of the current run if it matches, or 0. The token 0 matches any run.</summary>
    private static long TokenOfRunToStop(Job job, long token)
    {
        if (job.Run is not { } run)
            return 0;

        return token == 0 || token == run.Token ? run.Token : 0;
    }

    /// <summary>
    /// Checks whether the job run that an acquire request specifies can start now, provided that the job's lock is
    /// free. It also recomputes the job's earliest allowed due time from the leader's clock.
    /// </summary>
    /// <remarks>
    /// An attempt that might have started in a lost log entry is recorded as lost instead. The request's own policy for
    /// lost runs then decides whether another attempt follows.
    /// </remarks>
    public ErrorCode Admit(AcquireLock acquire, in EntryApplyContext context)
    {
        StartRun start = acquire.Run;
        if (Find(acquire.Name) is not { } job)
            return ErrorCode.JobNotFound;

        AlignWithClock(job, start.AsOfUnixMs, firstDueMs: 0, context);
        WaitingJobRun? waiting = job.FindWaiting(start.DueUnixMs);
        ErrorCode rejection = FindRejection(job, waiting, start, context);
        if (rejection != ErrorCode.Ok)
            return rejection;

        // The sender has not seen the latest change of the ledger, and plans again when that change arrives.
        if (start.Report is { } report && start.DueUnixMs > job.Ledger.AccountedMs && job.Ledger.IsStale(report))
            return ErrorCode.RunAlreadyStarted;
        if (waiting is null && job.Canceled.Contains(start.DueUnixMs))
            return RejectCanceled(job, start, context);

        bool mightHaveStarted = waiting?.IsUnknown ?? start.DueUnixMs <= job.UnknownUntilMs;
        if (!mightHaveStarted)
            return ErrorCode.Ok;

        JobRunAttempt run = Take(job, start, context);
        CompletedJobRun unknown = Unknown(run, start.AgainIfLost, context);
        AddPast(job, unknown);
        AddFailure(job, unknown, result: null, context);
        if (start.AgainIfLost)
            StartAgain(job, RunOutcome.Lost, afterUs: 0, run, context.LogTimeUs);

        NoteChange(job, context);
        size.Count(job);
        return ErrorCode.RunAlreadyStarted;
    }

    /// <summary>
    /// Returns whether a job run is not yet due according to the leader's clock. A run that is already queued, such as
    /// a retry, never counts as early, because a leader has previously accepted it as due.
    /// </summary>
    public bool IsEarly(AcquireLock acquire, long unixMs) =>
        acquire.Run is { } start && start.DueUnixMs > unixMs && Find(acquire.Name)?.FindWaiting(start.DueUnixMs) is null;

    /// <summary>Returns whether the job run that an acquire request specifies is already in progress.</summary>
    public bool IsRunInProgress(AcquireLock acquire, out long token)
    {
        ActiveJobRun? run = Find(acquire.Name)?.Run;
        token = run?.Token ?? 0;
        return run is not null && run.Due.DueMs == acquire.Run.DueUnixMs;
    }

    /// <summary>Records the start of a run.</summary>
    /// <param name="token">The token of the lock that was granted for it.</param>
    public void Start(AcquireLock acquire, long token, in EntryApplyContext context)
    {
        Job job = Find(acquire.Name)!;
        StartRun start = acquire.Run;
        job.Run = new ActiveJobRun(Take(job, start, context), token, acquire.Label, context.LogTimeUs, start.AsOfUnixMs, start.AgainIfLost);
        NoteChange(job, context);
        size.Count(job);
    }

    /// <summary>
    /// Ends the run whose lock is being released. Does nothing if the lock was not acquired for a run.
    /// </summary>
    /// <param name="result">The run's result, or <see langword="null"/> if none was reported.</param>
    public void End(LockResource resource, long token, RunResult? result, in EntryApplyContext context)
    {
        if (FindRun(resource, token) is not { Run: { } run } job)
            return;

        RunOutcome outcome = result?.Outcome ?? RunOutcome.Lost;
        bool isStopRequested = job.IsStopRequested;
        job.Run = null;
        job.IsStopRequested = false;

        var past = new CompletedJobRun(run, context.LogTimeUs, EndOf(run, result, context), outcome, result?.Message ?? "");
        AddPast(job, past);
        if (outcome == RunOutcome.Succeeded)
        {
            if (!run.Due.HasArgument || job.IsManual)
                job.LastSuccessUs = context.LogTimeUs;
            Failures.Resolve(job.Name, run.Due.DueMs);
        }
        // A stop by the time limit, a shutdown or the next run also leaves work undone that no user knows about.
        else if (outcome is RunOutcome.Failed or RunOutcome.Lost || (outcome == RunOutcome.Stopped && !isStopRequested))
        {
            AddFailure(job, past, result, context);
        }

        bool isAgain = outcome switch
        {
            RunOutcome.Lost => run.IsAgainIfLost,
            RunOutcome.HandedOver => true,
            _ => result!.HasRetryAfterUs,
        };
        if (isAgain && !isStopRequested)
            StartAgain(job, outcome, result?.RetryAfterUs ?? 0, run.Due, context.LogTimeUs);

        job.LastUsedUs = context.LogTimeUs;
        NoteChange(job, context);
        size.Count(job);
    }

    /// <summary>
    /// Queues a job run again because the client never received the lock for it, and therefore did no work.
    /// </summary>
    public void TakeBack(LockResource resource, long token, in EntryApplyContext context)
    {
        if (FindRun(resource, token) is not { Run: { } run } job)
            return;

        if (job.IsStopRequested)
        {
            End(resource, token, new RunResult { Outcome = RunOutcome.Stopped }, context);
            return;
        }

        job.Run = null;
        job.AddWaiting(new WaitingJobRun(run.Due, context.LogTimeUs));
        NoteChange(job, context);
        size.Count(job);
    }

    /// <summary>Records a release request as a stop. Does nothing if the lock was not acquired for a run.</summary>
    public void NoteStopRequest(LockResource resource, long token, in EntryApplyContext context)
    {
        if (context.Level >= FeatureLevels.JobFailures && FindRun(resource, token) is { } job)
            job.IsStopRequested = true;
    }

    /// <summary>Updates the fencing token of a job run after its lock was upgraded, which issues a new token.</summary>
    public void UpdateToken(LockResource resource, long tokenBefore, long token)
    {
        if (FindRun(resource, tokenBefore) is { Run: { } run } job)
            job.Run = run with { Token = token };
    }

    /// <inheritdoc cref="JobHistoryTrimmer" path="/summary"/>
    public void TrimHistory(TrimRecords limits)
    {
        foreach (Job job in ByName.All())
        {
            JobHistoryTrimmer.Trim(job, limits);
            size.Count(job);
        }
    }

    public static void AddPast(Job job, CompletedJobRun past)
    {
        job.Outcomes.Record(past);
        job.Past.Add(past);
        if (job.Past.Count <= RetainedRuns)
            return;

        // Runs with an argument must not displace the last run that shows the health of the schedule.
        bool keepsOldest = job.Past.FindLastIndex(other => !other.Run.Due.HasArgument) == 0;
        job.Past.RemoveAt(keepsOldest ? 1 : 0);
    }

    /// <summary>
    /// Schedules another attempt of a job run. If several attempts in a row ended without a result, the delay
    /// increases, because the run itself may be crashing its instances.
    /// </summary>
    public static void StartAgain(Job job, RunOutcome outcome, long afterUs, JobRunAttempt run, long nowUs)
    {
        int failed = outcome is RunOutcome.Failed or RunOutcome.Stopped ? 1 : 0;
        int losses = outcome == RunOutcome.Lost ? run.Losses + 1 : 0;
        if (losses > 1)
            afterUs = Math.Min(FirstLossWaitUs << Math.Min(losses - 2, 5), LossWaitMaxUs);
        JobRunAttempt next = run with { Attempt = run.Attempt + 1, Failures = run.Failures + failed, Losses = losses };
        job.AddWaiting(new WaitingJobRun(next, EntryApplyContext.After(nowUs, afterUs)));
    }

    private int CancelWaiting(Job job, long dueMs, in EntryApplyContext context)
    {
        int canceled = WaitingRunCanceler.Cancel(job, dueMs);
        if (canceled > 0)
            NoteChange(job, context);
        size.Count(job);
        return canceled;
    }

    private ErrorCode RejectCanceled(Job job, StartRun start, in EntryApplyContext context)
    {
        long accountedMs = job.Ledger.AccountedMs;
        if (WaitingRunCanceler.TrySkip(job, start))
        {
            AddLostRuns(job, start.Report, accountedMs, Math.Min(job.Ledger.AccountedMs, start.DueUnixMs - 1), context);
            AlignWithClock(job, start.AsOfUnixMs, firstDueMs: 0, context);
            NoteChange(job, context);
            size.Count(job);
        }

        return ErrorCode.RunAlreadyStarted;
    }

    /// <summary>
    /// Lists the due times that were skipped after data loss among the failures. Only times that the ledger has just
    /// recorded count, so that a repeated report cannot bring back a resolved failure.
    /// </summary>
    private void AddLostRuns(Job job, DueTimeReport? report, long afterMs, long untilMs, in EntryApplyContext context)
    {
        foreach (long dueMs in report?.LostDueUnixMs ?? [])
        {
            if (dueMs > afterMs && dueMs <= Math.Min(untilMs, job.UnknownUntilMs))
                AddFailure(job, Unknown(new JobRunAttempt(dueMs, Attempt: 1, JobRunKind.Scheduled), isAgainIfLost: false, context), result: null, context);
        }
    }

    /// <summary>
    /// Describes an attempt that might have started in a lost entry. The record is dated at the due time, so that later
    /// runs do not count as having overlapped it.
    /// </summary>
    private static CompletedJobRun Unknown(JobRunAttempt run, bool isAgainIfLost, in EntryApplyContext context) => new(
        new ActiveJobRun(run, context.Index, Instance: "", context.LogTimeUs, run.DueMs, isAgainIfLost),
        context.LogTimeUs, EndedMs: 0, RunOutcome.Lost, UnknownMessage);

    private Job? FindRun(LockResource resource, long token)
    {
        if (resource.Kind != HoldingKind.Lock || ByName.Count == 0)
            return null;

        return Find(resource.Name) is { } job && job.Run?.Token == token ? job : null;
    }

    private static ErrorCode FindRejection(Job job, WaitingJobRun? waiting, StartRun start, in EntryApplyContext context)
    {
        if (!JobStatusRules.CanStart(isRequested: waiting is { Due.IsManual: true }, job.IsPaused))
            return ErrorCode.JobPaused;
        if (start.ScheduleVersion != job.Version || job.DueAfterMs == 0)
            return ErrorCode.ScheduleReplaced;

        // A sender that does not name the ID has not seen the argument. A sender that names another ID is out of date.
        long requiredId = waiting is { Due.HasArgument: true } ? waiting.Due.RunId : 0;
        if (context.Level >= FeatureLevels.JobRunRequests && start.RunId != requiredId)
            return ErrorCode.RunAlreadyStarted;
        if (waiting is not null)
            return waiting.NotBeforeUs > context.LogTimeUs ? ErrorCode.RunNotDue : ErrorCode.Ok;
        if (start.DueUnixMs <= job.DueAfterMs)
            return ErrorCode.RunAlreadyStarted;

        return start.DueUnixMs > start.AsOfUnixMs ? ErrorCode.RunNotDue : ErrorCode.Ok;
    }

    /// <summary>Marks a due time as started, and returns its attempt.</summary>
    private JobRunAttempt Take(Job job, StartRun start, in EntryApplyContext context)
    {
        JobRunAttempt run = job.FindWaiting(start.DueUnixMs)?.Due ?? new JobRunAttempt(start.DueUnixMs, Attempt: 1, JobRunKind.Scheduled);
        if (!run.HasArgument)
            AdvanceSchedule(job, start, context);
        if (job.Waiting?.Due.DueMs < run.DueMs && !run.IsAdditional)
            job.DropWaiting(SkipReason.Missed);

        job.RemoveWaiting(waiting => waiting.DueMs == run.DueMs || Supersedes(run, waiting));
        AlignWithClock(job, start.AsOfUnixMs, firstDueMs: 0, context);
        job.NextDueMs = start.NextDueUnixMs;
        job.LastUsedUs = context.LogTimeUs;
        return run;
    }

    /// <summary>Records the start of a run that passes over all earlier due times.</summary>
    private void AdvanceSchedule(Job job, StartRun start, in EntryApplyContext context)
    {
        long accountedMs = job.Ledger.AccountedMs;
        job.Ledger.Started(start);
        AddLostRuns(job, start.Report, accountedMs, Math.Min(job.Ledger.AccountedMs, start.DueUnixMs - 1), context);
        job.Started.Add(start.DueUnixMs);
    }

    /// <summary>
    /// Returns whether a run replaces a waiting run that was due earlier. An additional run replaces no other run. A
    /// waiting rerun is never replaced, nor is a run whose caller has received an ID.
    /// </summary>
    private static bool Supersedes(JobRunAttempt run, JobRunAttempt waiting) =>
        waiting.DueMs < run.DueMs && !run.IsAdditional && waiting is { Kind: not JobRunKind.Rerun, RunId: 0 };

    /// <summary>
    /// Returns the Unix time at which a run ended, or 0 if it has no result. A result can reach the leader long after
    /// the end of the run, for example after an outage.
    /// </summary>
    private static long EndOf(ActiveJobRun run, RunResult? result, in EntryApplyContext context) =>
        result is { TookUs: > 0 } && context.Level >= FeatureLevels.JobReruns
            ? Math.Min(result.AsOfUnixMs, run.StartedMs + (result.TookUs / 1000))
            : result?.AsOfUnixMs ?? 0;

    /// <summary>
    /// Recomputes <c>DueAfterMs</c> from the leader's clock. Only runs that are due after <c>DueAfterMs</c> can start.
    /// </summary>
    /// <remarks>
    /// If a stored time is far ahead of the leader's clock, either the current leader's clock or an earlier leader's
    /// clock is wrong. Such a stored time does not block runs with earlier due times. However, a run that was already
    /// started is never started again. A small difference between leaders' clocks is tolerated.
    /// </remarks>
    /// <param name="firstDueMs">
    /// The due time that a crontab command supplied when it registered the job, or 0 if there is none.
    /// </param>
    private void AlignWithClock(Job job, long unixMs, long firstDueMs, in EntryApplyContext context)
    {
        // The job is new, or was restored below feature level 11. Its next registration sets both times.
        if (job is { DueAfterMs: 0, SkippedToMs: 0 })
            return;

        // This is the first command for the job since a restore, so no lost entry can have started a later run.
        if (job.DueAfterMs == 0)
            job.UnknownUntilMs = Math.Min(job.UnknownUntilMs, unixMs);
        if (job.SkippedToMs - unixMs > MaxClockSkewMs)
            job.SkippedToMs = BeginningAt(unixMs, firstDueMs);

        long dueAfterMs = Math.Max(job.SkippedToMs, job.Started.LastUpTo(unixMs + MaxClockSkewMs));
        long horizonMs = unixMs + MaxClockSkewMs;
        if (context.Level >= FeatureLevels.JobDueTimeLedger && job.Ledger.AlignWithClock(horizonMs, job.Started.LastUpTo(horizonMs), dueAfterMs))
            NoteChange(job, context);
        if (dueAfterMs == job.DueAfterMs)
            return;

        if (dueAfterMs < job.DueAfterMs)
            context.Effects.JobsAhead.Add(new JobDueTimeCorrection(job.Name, job.DueAfterMs - unixMs));

        SetDueAfter(job, dueAfterMs);
        NoteChange(job, context);
    }

    /// <summary>Skips all due times up to a time, and drops the waiting retry of a scheduled run.</summary>
    private void SkipTo(Job job, long unixMs, SkipReason reason)
    {
        job.SkippedToMs = Math.Max(job.SkippedToMs, unixMs);
        SetDueAfter(job, Math.Max(job.DueAfterMs, job.SkippedToMs));
        if (job.Waiting is { Due.IsManual: false })
            job.DropWaiting(reason);
    }

    /// <summary>Sets <c>DueAfterMs</c>, and drops the replaced schedules whose due times are all settled.</summary>
    private void SetDueAfter(Job job, long dueAfterMs)
    {
        job.DueAfterMs = dueAfterMs;
        // A clock correction can reopen a skipped range, which must then be computed again from its schedules.
        if (job.Earlier.RemoveAll(earlier => earlier.UntilMs <= job.SettledMs && job.Ledger.FindSpanning(earlier.UntilMs) is null) > 0)
            size.Count(job);
    }

    /// <summary>
    /// Returns the time up to which a newly registered job skips missed runs. This is the current time, or just before
    /// <paramref name="firstDueMs"/> if that is earlier, so that the run at <paramref name="firstDueMs"/> can still
    /// start.
    /// </summary>
    private static long BeginningAt(long unixMs, long firstDueMs) => Math.Max(1, firstDueMs == 0 ? unixMs : Math.Min(unixMs, firstDueMs - 1));
}
