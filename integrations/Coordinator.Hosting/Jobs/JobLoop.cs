using Coordinator.Client;
using Coordinator.Client.Connection;
using Coordinator.Contracts;
using Coordinator.Hosting.Background;
using Coordinator.Hosting.Jobs.Planning;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting.Jobs;

/// <summary>
/// Waits for a job's next run and starts the run unless another instance starts it first. The loop does not poll
/// between runs, because the cluster sends a notification when the job changes.
/// </summary>
/// <param name="runs">The limit on the runs of all jobs of this instance.</param>
/// <param name="execute">Executes a granted run. The returned task completes when the run has ended.</param>
internal sealed class JobLoop(
    LocalJobState state, CoordinatorClient client, JobRegistrar followers, JobRunSession session, FairConcurrencyLimiter runs,
    JobOutageLogger outages, Func<GrantedJobRun, Task> execute, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan MinPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The maximum random start delay per instance. The total maximum is this value multiplied by the number of
    /// instances. Each instance waits a random time before it tries to start a run. Most instances then see that the
    /// run has already started and send no request. The instance that last ran the job does not wait.
    /// </summary>
    private static readonly TimeSpan TurnEach = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan MaxTurns = TimeSpan.FromMilliseconds(500);

    /// <summary>The interval between attempts to register a disabled job that the cluster has not accepted.</summary>
    private static readonly TimeSpan DisabledRetryDelay = TimeSpan.FromMinutes(5);

    private readonly ExponentialBackoff _pause = new(MinPause, MaxPause);
    private bool _hasLoggedOccupied;

    /// <summary>
    /// A callback that runs when the job is disabled, unregistered and not running. It returns whether the loop ends.
    /// </summary>
    public Func<bool>? TryRetire { get; init; }

    /// <summary>
    /// Waits for and starts the job's runs until <paramref name="stopping"/> is canceled or the job is retired. A run
    /// can still be in progress when this method is canceled.
    /// </summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            stopping.ThrowIfCancellationRequested();
            // Get the change notification task before reading the job's state, so that any later change ends the wait.
            Task changed = state.Changed;
            try
            {
                if (state.IsEnabled && !session.IsReady)
                    await session.UpdateAsync(stopping);
                else if (state.IsEnabled)
                    await (followers.IsFollowing(state) ? StepAsync(changed, stopping) : RegisterAsync(stopping));
                else if (state.IsDisabledByOption && !state.RunsLocally)
                    await StayDisabledAsync(changed, stopping);
                else if (await TryUnregisterAsync(stopping) && TryRetire?.Invoke() == true)
                    return;
                else
                    await changed.WaitAsync(stopping);
            }
            catch (Exception e) when (e is CoordinatorException or TimeoutException)
            {
                outages.NoteFailure(state, e, log);
                await Task.Delay(_pause.NextDelayAfter(e), time, stopping);
            }
        }
    }

    /// <summary>Keeps the job registered as disabled, until the job or its session changes.</summary>
    private async Task StayDisabledAsync(Task changed, CancellationToken stopping)
    {
        bool isRegistered = followers.IsFollowingDisabled(state) || await TryRegisterDisabledAsync(stopping);
        client.Jobs.PendingRegistrations.End(state.Name);
        await session.CloseAsync();
        outages.NoteRecovery(state);

        // The registration can already be out of date, for example if it used a session that was just being replaced.
        TimeSpan wait = Timeout.InfiniteTimeSpan;
        if (!followers.IsFollowingDisabled(state))
            wait = isRegistered ? _pause.NextDelayWithJitter() : DisabledRetryDelay;
        await changed.WaitAsync(wait, time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private async Task<bool> TryRegisterDisabledAsync(CancellationToken stopping)
    {
        try
        {
            return await followers.FollowDisabledAsync(client.Jobs, state, stopping);
        }
        // An instance needs no permission or quota for a job that it does not run.
        catch (CoordinatorException e) when (e.Code is ErrorCode.PermissionDenied or ErrorCode.QuotaExceeded or ErrorCode.TooManyJobs)
        {
            JobLog.NotReached(log, LogLevel.Debug, state.Name, e.Message);
            await followers.UnregisterAsync(client.Jobs, state, stopping);
            return false;
        }
    }

    /// <summary>Ends the registration of a job that this instance does not run.</summary>
    /// <returns>Whether the job is no longer registered.</returns>
    private async Task<bool> TryUnregisterAsync(CancellationToken stopping)
    {
        client.Jobs.PendingRegistrations.End(state.Name);

        // A run in progress still needs the job's updates, so the registration ends after the run.
        bool isRunning = state.RunsLocally;
        if (!isRunning)
        {
            await followers.UnregisterAsync(client.Jobs, state, stopping);
            await session.CloseAsync();
        }
        outages.NoteRecovery(state);
        return !isRunning;
    }

    private async Task RegisterAsync(CancellationToken stopping)
    {
        await followers.FollowAsync(client.Jobs, state, stopping);
        client.Jobs.PendingRegistrations.End(state.Name);
        outages.NoteRecovery(state);
        // The registration can already be out of date, for example if it used a session that was just being replaced.
        // Wait before registering again.
        if (state.IsEnabled && !followers.IsFollowing(state))
            await Task.Delay(_pause.NextDelayWithJitter(), time, stopping);
    }

    /// <summary>Starts the run that is due, or waits for the next due time or change.</summary>
    private async Task StepAsync(Task changed, CancellationToken stopping)
    {
        // Read the cluster's state before the step, so that a step is never combined with a newer schedule version.
        JobInfo? info = state.Info;
        NextJobAction step = state.Next(time.GetUtcNow());
        if (info is null || step.Due is null)
        {
            await ReportDueTimesAsync(withdrawn: stopping, stopping);
            outages.NoteRecovery(state);
            await JobDueTimeWaiter.UntilAsync(step.At, changed, time, stopping);
            return;
        }
        if (!await IsOwnTurnAsync(info, changed, stopping))
            return;
        // The reason for a skipped time depends on the latest run, which the waiting run is about to replace.
        if (step.Waiting is not null)
            await ReportDueTimesAsync(withdrawn: stopping, stopping);
        // The slot is taken before the run is requested, so that an instance at its limit leaves the run to the others.
        IDisposable? slot = await WaitForSlotAsync(step, stopping);
        try
        {
            // The job might have changed during the wait, or a later run might have become due.
            (info, step) = (state.Info, state.Next(time.GetUtcNow()));
            if (slot is null || info is null || !CanRequest(step))
                return;
            if (await TryStartAsync(step, info, stopping) is { } start)
            {
                _ = RunAsync(start, slot);
                slot = null;
            }
        }
        finally
        {
            slot?.Dispose();
        }
    }

    /// <summary>Waits until this instance is below its limit on concurrent runs.</summary>
    /// <returns>The slot, or <see langword="null"/> if no run is due anymore or the host is stopping.</returns>
    private async Task<IDisposable?> WaitForSlotAsync(NextJobAction step, CancellationToken stopping)
    {
        using CancellationTokenSource waiting = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        Task<IDisposable> slot = runs.EnterAsync(state.RegisteredName, waiting.Token);
        Task queued = StayQueuedAsync(slot, step, stopping);
        await queued.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        state.WaitsForSlot = false;
        await waiting.CancelAsync();
        await ((Task)slot).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        IDisposable? taken = slot.IsCanceled ? null : await slot;
        if (!queued.IsCompletedSuccessfully)
            taken?.Dispose();
        await queued;
        return taken;
    }

    /// <summary>
    /// Keeps the job's place in the queue for as long as any of its runs is due. Each due time is reported before the
    /// wait, so that a successor of this instance does not count the run as missed.
    /// </summary>
    private async Task StayQueuedAsync(Task slot, NextJobAction first, CancellationToken stopping)
    {
        // Warn no later than the next due time, because that run can replace the waiting one.
        DateTimeOffset warnAt = time.GetUtcNow().AddTicks(
            Math.Clamp((first.NextDue - time.GetUtcNow())?.Ticks ?? long.MaxValue, MinPause.Ticks, JobRunPlanner.OnTime.Ticks));
        while (!slot.IsCompleted && !stopping.IsCancellationRequested)
        {
            Task changed = state.Changed;
            DateTimeOffset now = time.GetUtcNow();
            NextJobAction step = state.Next(now);
            if (!CanRequest(step))
                return;
            if (now >= warnAt)
            {
                JobLog.WaitsForSlot(log, state.Name, state.Schedule.InZone(first.Due!.Value));
                warnAt = DateTimeOffset.MaxValue;
            }
            state.Queue(step);
            if (!await TryReportWhileQueuedAsync(slot, stopping))
                continue;
            DateTimeOffset? next = state.NextAfter(step.Due!.Value, now, now);
            await JobDueTimeWaiter.UntilAsync(next < warnAt ? next.Value : warnAt, Task.WhenAny(slot, changed), time, stopping);
        }
    }

    /// <summary>Reports due times without giving up the job's place in the queue.</summary>
    /// <returns><see langword="false"/> if the slot was granted first, or if the report must be repeated.</returns>
    private async Task<bool> TryReportWhileQueuedAsync(Task slot, CancellationToken stopping)
    {
        using CancellationTokenSource withdrawal = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        Task reporting = ReportDueTimesAsync(withdrawal.Token, stopping);
        // The request for the run carries its own report, so a granted slot does not wait for an unsent report.
        if (await Task.WhenAny(reporting, slot) != reporting)
            await withdrawal.CancelAsync();
        try
        {
            await reporting;
            return true;
        }
        catch (OperationCanceledException) when (withdrawal.IsCancellationRequested && !stopping.IsCancellationRequested)
        {
            return false;
        }
        catch (Exception e) when (JobOutageLogger.IsOutage(e))
        {
            JobLog.NotReached(log, LogLevel.Debug, state.Name, e.Message);
            await slot.WaitAsync(_pause.NextDelayAfter(e), time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return false;
        }
    }

    private bool CanRequest(NextJobAction step) => step.Due is not null && state.IsEnabled && followers.IsFollowing(state) && session.IsReady;

    private async Task ReportDueTimesAsync(CancellationToken withdrawn, CancellationToken stopping)
    {
        DueTimeReport? report = state.FindUnreported(time.GetUtcNow());
        if (report is not null && await followers.ReportAsync(client.Jobs, state, report, withdrawn, stopping))
            LogSkipped(await FindRecordedAsync(report, stopping));
    }

    /// <summary>Omits the ranges of an accepted report that the cluster ignored, such as a run elsewhere.</summary>
    private async Task<IEnumerable<SkippedRuns>> FindRecordedAsync(DueTimeReport report, CancellationToken stopping) =>
        report.Skipped.Count > 1 && await client.Jobs.ReadAsync(state.Name, stopping) is { } job
            ? report.Skipped.Where(range => job.Skipped.Any(kept => kept.FirstDueUnixMs <= range.FirstDueUnixMs && range.LastDueUnixMs <= kept.LastDueUnixMs))
            : report.Skipped;

    private void LogSkipped(IEnumerable<SkippedRuns> ranges)
    {
        foreach (SkippedRunsDescription range in ranges.Select(SkippedRunsDescription.Of))
        {
            // A pause is intended, and an overlap has its own warning.
            LogLevel level = range.Reason is JobSkipReason.Paused or JobSkipReason.Overlap ? LogLevel.Information : LogLevel.Warning;
            // Only the cluster's record distinguishes a pause from a disabled job.
            string why = range.Reason == JobSkipReason.Paused ? "the job was paused or disabled" : range.Explain();
            (DateTimeOffset first, DateTimeOffset last) = (state.Schedule.InZone(range.First), state.Schedule.InZone(range.Last));
            JobLog.Skipped(log, level, state.Name, first, last, range.Count, why);
        }
    }

    private async Task<bool> IsOwnTurnAsync(JobInfo info, Task changed, CancellationToken stopping)
    {
        bool isFirst = info.InstanceCount <= 1
            || (info.Runs is [{ Outcome: RunOutcome.Succeeded } last, ..] && last.Instance == client.Jobs.Instance);
        if (isFirst)
            return true;
        TimeSpan turns = TurnEach * info.InstanceCount < MaxTurns ? TurnEach * info.InstanceCount : MaxTurns;
        await changed.WaitAsync(turns * Random.Shared.NextDouble(), time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stopping.ThrowIfCancellationRequested();
        return !changed.IsCompleted;
    }

    /// <summary>Requests a run from the cluster.</summary>
    /// <returns>The granted run, or <see langword="null"/> if this instance does not execute it.</returns>
    private async Task<GrantedJobRun?> TryStartAsync(NextJobAction step, JobInfo info, CancellationToken stopping)
    {
        stopping.ThrowIfCancellationRequested();
        DateTimeOffset due = step.Due!.Value;
        int failures = step.Waiting?.Failures ?? 0;
        (long RunId, string Text)? argument = step.Waiting?.Argument;
        StartRun start = new()
        {
            ScheduleVersion = info.ScheduleVersion,
            DueUnixMs = due.ToUnixTimeMilliseconds(),
            NextDueUnixMs = step.NextDue?.ToUnixTimeMilliseconds() ?? 0,
            RunId = argument?.RunId ?? 0,
            Report = argument is null ? await FindSkippedBeforeAsync(due, info, stopping) : null,
            AgainIfLost = await CanRestartIfLostAsync(due, step.Attempt - 1 - failures, stopping),
        };
        JobRun? run;
        try
        {
            run = await session.Jobs.TryStartAsync(
                state.Name, start, state.Schedule.InZone(due), step.Attempt, state.Partition?.Name, state.Options.LockDelay, argument?.Text);
        }
        catch (CoordinatorException e) when (IsStaleJobState(e.Code))
        {
            state.Rejected(info, step, e.Code, time.GetUtcNow());
            return null;
        }
        _pause.Reset();
        if (run is null)
        {
            state.Occupied(info, time.GetUtcNow(), _pause.NextDelayWithJitter());
            await LogOccupiedAsync(stopping);
            return null;
        }
        LogSkipped(start.Report?.Skipped ?? []);
        _hasLoggedOccupied = false;
        outages.NoteRecovery(state);
        if (stopping.IsCancellationRequested || !state.IsEnabled)
        {
            // Release the run as unused, so that another instance starts it normally.
            run.LeaveUnused();
            await run.ReleaseAsync(CancellationToken.None);
            return null;
        }
        DateTimeOffset now = time.GetUtcNow();
        state.Started(step, run.FencingToken, now);
        // Measure the start delay only for the first attempt. A later attempt or a rerun was not waiting at the run's
        // due time, so its delay would be misleading.
        bool isRerun = step.Waiting is { IsRerun: true };
        return new GrantedJobRun(run, failures, step.Attempt == 1 && !isRerun ? now - due : TimeSpan.Zero, start.AgainIfLost, isRerun);
    }

    /// <summary>Confirms skipped times with the cluster, because the watch might not have shown a run yet.</summary>
    private async Task<DueTimeReport> FindSkippedBeforeAsync(DateTimeOffset due, JobInfo info, CancellationToken stopping)
    {
        DueTimeReport report = state.FindSkippedBefore(due, info, time.GetUtcNow());
        JobInfo? current = report.Skipped.Count > 0 ? await client.Jobs.ReadAsync(state.Name, stopping) : null;
        return current?.ScheduleVersion == info.ScheduleVersion ? state.FindSkippedBefore(due, current, time.GetUtcNow()) : report;
    }

    /// <summary>
    /// Returns whether the run can be restarted if it is lost. The number of restarts is limited, so that a run that
    /// crashes its process does not crash every instance in turn, forever.
    /// </summary>
    /// <param name="restarts">The number of earlier attempts that were lost or handed over to another instance.</param>
    private async Task<bool> CanRestartIfLostAsync(DateTimeOffset due, int restarts, CancellationToken stopping)
    {
        if (state.Options.OnLostRun != LostRun.StartAgain)
            return false;
        if (restarts < state.Options.Restarts)
            return true;
        // Count only lost attempts, because handovers from stopping instances are not losses.
        JobDescription? job = await client.Jobs.GetAsync(state.Name, stopping);
        return job?.Runs.Count(run => run.ScheduledFor == due && run.Outcome == JobRunOutcome.Lost) < state.Options.Restarts;
    }

    private async Task RunAsync(GrantedJobRun start, IDisposable slot)
    {
        using IDisposable? tracked = client.Platform?.BeginWork(
            $"The run of job \"{state.Name}\" for {start.Run.ScheduledFor:u} with token {start.Run.FencingToken}");
        try
        {
            await execute(start);
        }
        catch (Exception e)
        {
            JobLog.OutcomeNotReported(log, e, state.Name, start.Run.ScheduledFor, "");
        }
        finally
        {
            slot.Dispose();
            state.Ended();
        }
    }

    private async Task LogOccupiedAsync(CancellationToken stopping)
    {
        if (_hasLoggedOccupied)
            return;
        HoldingDescription? held = await client.Locks.DescribeAsync(state.Name, stopping);
        // The cluster has just reported that a run of this job holds the lock. That is normal, so there is nothing to
        // log.
        if (state.Info?.Run is not null)
            return;
        _hasLoggedOccupied = true;
        JobLog.Occupied(log, state.Name, held?.ToString() ?? "");
    }

    /// <summary>
    /// Returns whether an error means that this instance's view of the job is out of date. All other errors are
    /// problems with the cluster.
    /// </summary>
    private static bool IsStaleJobState(ErrorCode code) => code is ErrorCode.RunNotDue or ErrorCode.RunAlreadyStarted
        or ErrorCode.ScheduleReplaced or ErrorCode.JobPaused or ErrorCode.JobNotFound;
}
