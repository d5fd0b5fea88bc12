using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Hosting.Planning;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting;

/// <summary>
/// Waits for a job's next run and starts the run unless another instance starts it first. The loop does not poll
/// between runs, because the cluster sends a notification when the job changes.
/// </summary>
/// <param name="execute">Executes a granted run. The returned task completes when the run has ended.</param>
internal sealed class JobLoop(
    JobState state, CoordinatorClient client, JobFollowers followers, Func<JobStart, Task> execute, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan MinPause = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxPause = TimeSpan.FromSeconds(15);

    /// <summary>
    /// The longest wait that uses a single timer. A longer wait is recomputed shortly before its end, because timers do
    /// not react to changes of the system clock.
    /// </summary>
    private static readonly TimeSpan MaxWholeWait = TimeSpan.FromMinutes(2);
    private const double FirstPart = 0.98;

    /// <summary>
    /// The longest timer interval. System timers stop while the machine sleeps and do not notice changes to the clock.
    /// A test clock has neither problem and must be able to skip a year quickly.
    /// </summary>
    private readonly TimeSpan _maxTimer = time == TimeProvider.System ? TimeSpan.FromMinutes(1) : TimeSpan.FromDays(30);

    /// <summary>
    /// The maximum random start delay per instance. The total maximum is this value multiplied by the number of
    /// instances. Each instance waits a random time before it tries to start a run. Most instances then see that the
    /// run has already started and send no request. The instance that last ran the job does not wait.
    /// </summary>
    private static readonly TimeSpan TurnEach = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan MaxTurns = TimeSpan.FromMilliseconds(500);

    private readonly ExponentialBackoff _pause = new(MinPause, MaxPause);
    private string? _problem;
    private bool _hasLoggedOccupied;

    /// <summary>
    /// Waits for and starts the job's runs until <paramref name="stopping"/> is canceled. A run can still be in
    /// progress when this method ends.
    /// </summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            // Get the change notification task before reading the job's state, so that any later change ends the wait.
            Task changed = state.Changed;
            try
            {
                if (!followers.IsFollowing(state))
                {
                    await followers.FollowAsync(client.Jobs, state, stopping);
                    _problem = null;
                    // The registration can already be out of date, for example if it used a session that was just being
                    // replaced. Wait before registering again.
                    if (!followers.IsFollowing(state))
                        await Task.Delay(_pause.NextDelayWithJitter(), time, stopping);
                    continue;
                }
                JobStep step = state.Next(time.GetUtcNow());
                if (step.Due is null)
                    await WaitAsync(step.At, changed, stopping);
                else if (await IsOwnTurnAsync(changed, stopping))
                    await StartAsync(step, stopping);
            }
            catch (Exception e) when (e is CoordinatorException or TimeoutException)
            {
                // A long outage logs one warning, not one per attempt.
                JobLog.NotReached(log, e.Message == _problem ? LogLevel.Debug : LogLevel.Warning, state.Name, e.Message);
                _problem = e.Message;
                await Task.Delay(_pause.NextDelayWithJitter(), time, stopping);
            }
        }
    }

    private async Task<bool> IsOwnTurnAsync(Task changed, CancellationToken stopping)
    {
        JobInfo info = state.Info!;
        bool isFirst = info.InstanceCount <= 1
            || (info.Runs is [{ Outcome: RunOutcome.Succeeded } last, ..] && last.Instance == client.Jobs.Instance);
        if (isFirst)
            return true;
        TimeSpan turns = TurnEach * info.InstanceCount < MaxTurns ? TurnEach * info.InstanceCount : MaxTurns;
        await changed.WaitAsync(turns * Random.Shared.NextDouble(), time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stopping.ThrowIfCancellationRequested();
        return !changed.IsCompleted;
    }

    private async Task StartAsync(JobStep step, CancellationToken stopping)
    {
        DateTimeOffset due = step.Due!.Value;
        JobInfo info = state.Info!;
        int failures = info.Pending?.DueUnixMs == due.ToUnixTimeMilliseconds() ? info.Pending.Failures : 0;
        StartRun start = new()
        {
            ScheduleVersion = info.ScheduleVersion,
            DueUnixMs = due.ToUnixTimeMilliseconds(),
            NextDueUnixMs = step.NextDue?.ToUnixTimeMilliseconds() ?? 0,
            AgainIfLost = await CanRestartIfLostAsync(due, step.Attempt - 1 - failures, stopping),
        };
        JobRun? run;
        try
        {
            run = await client.Jobs.TryStartAsync(state.Name, start, state.Schedule.InZone(due), step.Attempt);
        }
        catch (CoordinatorException e) when (IsStaleJobState(e.Code))
        {
            state.Rejected(step, e.Code, time.GetUtcNow());
            return;
        }
        _pause.Reset();
        if (run is null)
        {
            await LogOccupiedAsync(stopping);
            return;
        }
        _hasLoggedOccupied = false;
        _problem = null;
        if (stopping.IsCancellationRequested)
        {
            // Release the run as unused, so that another instance starts it normally.
            run.LeaveUnused();
            await run.ReleaseAsync(CancellationToken.None);
            return;
        }
        DateTimeOffset now = time.GetUtcNow();
        state.Started(step, run.FencingToken, now);
        // Measure the start delay only for the first attempt. A later attempt was not waiting at the run's due time, so
        // its delay would be misleading.
        _ = RunAsync(new JobStart(run, failures, step.Attempt == 1 ? now - due : TimeSpan.Zero, start.AgainIfLost));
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

    private async Task RunAsync(JobStart start)
    {
        try
        {
            await execute(start);
        }
        catch (Exception e)
        {
            JobLog.EndNotTold(log, e, state.Name, start.Run.ScheduledFor, "");
        }
        finally
        {
            state.Ended();
        }
    }

    private async Task LogOccupiedAsync(CancellationToken stopping)
    {
        state.Occupied(time.GetUtcNow(), _pause.NextDelayWithJitter());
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

    private async Task WaitAsync(DateTimeOffset until, Task changed, CancellationToken stopping)
    {
        TimeSpan remaining = until - time.GetUtcNow();
        TimeSpan wait = until == DateTimeOffset.MaxValue ? Timeout.InfiniteTimeSpan
            : remaining > MaxWholeWait ? remaining * FirstPart < _maxTimer ? remaining * FirstPart : _maxTimer
            // Timers use whole milliseconds.
            : TimeSpan.FromMilliseconds(Math.Max(Math.Ceiling(remaining.TotalMilliseconds), 1));
        await changed.WaitAsync(wait, time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stopping.ThrowIfCancellationRequested();
    }

    /// <summary>
    /// Returns whether an error means that this instance's view of the job is out of date. All other errors are
    /// problems with the cluster.
    /// </summary>
    private static bool IsStaleJobState(ErrorCode code) => code is ErrorCode.RunNotDue or ErrorCode.RunAlreadyStarted
        or ErrorCode.ScheduleReplaced or ErrorCode.JobPaused or ErrorCode.JobNotFound;
}
