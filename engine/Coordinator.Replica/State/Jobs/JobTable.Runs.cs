using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Runs. Each begins with the grant of a lock and ends with it, in whatever way that ends. Invariants: no two runs of a job go on at once; a
/// due time is started once, and again only if that start was lost, failed, was stopped or handed over, as its holder has said (rule 29).
/// </summary>
internal sealed partial class JobTable
{
    public const int PastKept = 20;

    private const long ClocksApartMs = 60_000;
    private const long FirstLossWaitUs = 10_000_000;
    private const long LossWaitMaxUs = 300_000_000;

    /// <summary>Pauses, resumes, asks for a run, or removes.</summary>
    public OperationResult Change(ChangeJob change, in ApplyContext context)
    {
        if (Find(change.Name) is not { } job)
            return OperationResult.Refused(ErrorCode.JobNotFound);
        GoByClock(job, change.AsOfUnixMs, firstDueMs: 0, context);
        switch (change.Change)
        {
            case JobChange.Remove when job.Followers.Count > 0 || job.Run is not null:
                return OperationResult.Refused(ErrorCode.JobInUse);
            case JobChange.Remove:
                Remove(job);
                return OperationResult.Done();
            case JobChange.Pause:
                job.IsPaused = true;
                break;
            case JobChange.Resume when job.IsPaused:
                job.IsPaused = false;
                job.SkippedToMs = Math.Max(job.SkippedToMs, change.AsOfUnixMs);
                job.DueAfterMs = Math.Max(job.DueAfterMs, job.SkippedToMs);
                if (job.Waiting is { Due.IsAskedFor: false })
                    job.Waiting = null;
                break;
            case JobChange.RunNow when job.Waiting is { Due.IsAskedFor: true } asked:
                job.Waiting = asked with { NotBeforeUs = Math.Min(asked.NotBeforeUs, context.LogTimeUs) };
                break;
            case JobChange.RunNow:
                long dueMs = job.Started.FirstFree(Math.Max(change.AsOfUnixMs, job.DueAfterMs + 1));
                job.Waiting = new WaitingRun(new DueRun(dueMs, Attempt: 1, IsAskedFor: true), context.LogTimeUs);
                break;
        }
        NoteChange(job, context);
        size.Count(job);
        return OperationResult.Done();
    }

    /// <summary>Whether the run that the lock is to be taken for may be started now, if the lock is free. The job goes by the leader's clock from then on.</summary>
    public ErrorCode FindRefusal(AcquireLock acquire, in ApplyContext context)
    {
        StartRun start = acquire.Run;
        if (Find(acquire.Name) is not { } job)
            return ErrorCode.JobNotFound;
        GoByClock(job, start.AsOfUnixMs, firstDueMs: 0, context);
        WaitingRun? waiting = job.Waiting?.Due.DueMs == start.DueUnixMs ? job.Waiting : null;
        if (job.IsPaused && waiting is not { Due.IsAskedFor: true })
            return ErrorCode.JobPaused;
        if (start.ScheduleVersion != job.Version || job.DueAfterMs == 0)
            return ErrorCode.ScheduleReplaced;
        if (waiting is not null)
            return waiting.NotBeforeUs > context.LogTimeUs ? ErrorCode.RunNotDue : ErrorCode.Ok;
        return start.DueUnixMs <= job.DueAfterMs ? ErrorCode.RunAlreadyStarted
            : start.DueUnixMs > start.AsOfUnixMs ? ErrorCode.RunNotDue
            : ErrorCode.Ok;
    }

    /// <summary>Whether the run is due later than a leader's clock shows. One that waits was due before, by whatever clock.</summary>
    public bool IsEarly(AcquireLock acquire, long unixMs) =>
        acquire.Run is { } start && start.DueUnixMs > unixMs && Find(acquire.Name)?.Waiting?.Due.DueMs != start.DueUnixMs;

    /// <summary>Whether it is just that run which goes on now.</summary>
    public bool IsGoingOn(AcquireLock acquire, out long token)
    {
        PresentRun? run = Find(acquire.Name)?.Run;
        token = run?.Token ?? 0;
        return run is not null && run.Due.DueMs == acquire.Run.DueUnixMs;
    }

    /// <param name="token">Of the lock that was granted for it.</param>
    public void Start(AcquireLock acquire, long token, in ApplyContext context)
    {
        Job job = Find(acquire.Name)!;
        StartRun start = acquire.Run;
        DueRun run = job.Waiting is { } waiting && waiting.Due.DueMs == start.DueUnixMs
            ? waiting.Due
            : new DueRun(start.DueUnixMs, Attempt: 1, IsAskedFor: false);
        // What was to be started before is made up for by this one.
        if (job.Waiting?.Due.DueMs <= start.DueUnixMs)
            job.Waiting = null;
        job.Run = new PresentRun(run, token, acquire.Label, context.LogTimeUs, start.AsOfUnixMs, start.AgainIfLost);
        job.Started.Add(start.DueUnixMs);
        GoByClock(job, start.AsOfUnixMs, firstDueMs: 0, context);
        job.NextDueMs = start.NextDueUnixMs;
        job.LastUsedUs = context.LogTimeUs;
        NoteChange(job, context);
        size.Count(job);
    }

    /// <summary>The lock is released, or about to be. Nothing happens if it was not taken for a run.</summary>
    /// <param name="result">How the run ended; null: nobody has said so.</param>
    public void End(Resource resource, long token, RunResult? result, in ApplyContext context)
    {
        if (FindRun(resource, token) is not { Run: { } run } job)
            return;
        RunOutcome outcome = result?.Outcome ?? RunOutcome.Lost;
        job.Run = null;
        AddPast(job, new PastRun(run, context.LogTimeUs, result?.AsOfUnixMs ?? 0, outcome, result?.Message ?? ""));
        if (outcome == RunOutcome.Succeeded)
            job.LastSuccessUs = context.LogTimeUs;
        bool isAgain = outcome switch
        {
            RunOutcome.Lost => run.IsAgainIfLost,
            RunOutcome.HandedOver => true,
            _ => result!.HasRetryAfterUs,
        };
        if (isAgain)
            StartAgain(job, outcome, result?.RetryAfterUs ?? 0, run.Due, context);
        job.LastUsedUs = context.LogTimeUs;
        NoteChange(job, context);
        size.Count(job);
    }

    /// <summary>Nobody has heard of the grant, so nothing was done: the run is still to be started.</summary>
    public void TakeBack(Resource resource, long token, in ApplyContext context)
    {
        if (FindRun(resource, token) is not { Run: { } run } job)
            return;
        job.Run = null;
        job.Waiting ??= new WaitingRun(run.Due, context.LogTimeUs);
        NoteChange(job, context);
        size.Count(job);
    }

    /// <summary>The lock is held with another token now.</summary>
    public void GoOn(Resource resource, long tokenBefore, long token)
    {
        if (FindRun(resource, tokenBefore) is { Run: { } run } job)
            job.Run = run with { Token = token };
    }

    private Job? FindRun(Resource resource, long token) =>
        resource.Kind == HoldingKind.Lock && ByName.Count > 0 && Find(resource.Name) is { } job && job.Run?.Token == token ? job : null;

    private static void AddPast(Job job, PastRun past)
    {
        job.Past.Add(past);
        if (job.Past.Count > PastKept)
            job.Past.RemoveAt(0);
    }

    /// <summary>
    /// What waits already was asked for while this one ran, and will do. A run that is lost each time may be what kills its instances: they need
    /// time to come back.
    /// </summary>
    private static void StartAgain(Job job, RunOutcome outcome, long afterUs, DueRun run, in ApplyContext context)
    {
        int failed = outcome is RunOutcome.Failed or RunOutcome.Stopped ? 1 : 0;
        int losses = outcome == RunOutcome.Lost ? run.Losses + 1 : 0;
        if (losses > 1)
            afterUs = Math.Min(FirstLossWaitUs << Math.Min(losses - 2, 5), LossWaitMaxUs);
        job.Waiting ??= new WaitingRun(
            run with { Attempt = run.Attempt + 1, Failures = run.Failures + failed, Losses = losses }, ApplyContext.After(context.LogTimeUs, afterUs));
    }

    /// <summary>
    /// Works out after when the job is due. What is far ahead of the leader's clock was put there by one that was wrong, or this one is: it keeps
    /// nothing out that is due before it, but what was started stays started. A little may be between the clocks of two leaders.
    /// </summary>
    /// <param name="firstDueMs">As a crontab has said that puts the job; 0: nobody has.</param>
    private void GoByClock(Job job, long unixMs, long firstDueMs, in ApplyContext context)
    {
        if (job.DueAfterMs == 0)
            return;
        if (job.SkippedToMs - unixMs > ClocksApartMs)
            job.SkippedToMs = BeginningAt(unixMs, firstDueMs);
        long dueAfterMs = Math.Max(job.SkippedToMs, job.Started.LastUpTo(unixMs + ClocksApartMs));
        if (dueAfterMs == job.DueAfterMs)
            return;
        if (dueAfterMs < job.DueAfterMs)
            context.Effects.JobsAhead.Add(new JobAhead(job.Name, job.DueAfterMs - unixMs));
        job.DueAfterMs = dueAfterMs;
        NoteChange(job, context);
    }

    /// <summary>Nobody has started the run that the job is put for.</summary>
    private static long BeginningAt(long unixMs, long firstDueMs) => Math.Max(1, firstDueMs == 0 ? unixMs : Math.Min(unixMs, firstDueMs - 1));
}
