using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Hosting.Planning;
using Microsoft.Extensions.Logging;

namespace Coordinator.Hosting;

/// <summary>
/// Waits for a job's next run and starts it, if no other instance does. Costs nothing between the runs: what the cluster knows of the job comes
/// by itself.
/// </summary>
/// <param name="execute">Begins a run that was granted; done when it has ended.</param>
internal sealed class JobLoop(
    JobState state, CoordinatorClient client, JobFollowers followers, Func<JobStart, Task> execute, TimeProvider time, ILogger log)
{
    private static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(15);

    /// <summary>Clocks are set, and timers don't hear of it: of long waits the last part is measured anew.</summary>
    private static readonly TimeSpan WholeWaitMax = TimeSpan.FromMinutes(2);
    private const double FirstPart = 0.98;

    /// <summary>
    /// Timers stand still while a machine sleeps, and don't hear of a clock that is set. A test's time does neither, and a year of it is skipped
    /// at once.
    /// </summary>
    private readonly TimeSpan _timerMax = time == TimeProvider.System ? TimeSpan.FromMinutes(1) : TimeSpan.FromDays(30);

    /// <summary>
    /// For each instance, so that most of them see that a run has begun before they would ask for it. Who ran it last doesn't wait.
    /// </summary>
    private static readonly TimeSpan TurnEach = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan TurnsMax = TimeSpan.FromMilliseconds(500);

    private readonly ExponentialBackoff _pause = new(PauseMin, PauseMax);
    private string? _trouble;
    private bool _isToldOccupied;

    /// <summary>Until it is cancelled. A run may still be going on then.</summary>
    public async Task RunAsync(CancellationToken stopping)
    {
        while (true)
        {
            // Taken first: whatever changes from here on ends the wait.
            Task changed = state.Changed;
            try
            {
                if (!followers.IsFollowing(state))
                {
                    await followers.FollowAsync(client.Jobs, state, stopping);
                    _trouble = null;
                    // As when it was put in a session that gives way to another one just now.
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
                // An outage of hours is one warning, not one for each try.
                JobLog.NotReached(log, e.Message == _trouble ? LogLevel.Debug : LogLevel.Warning, state.Name, e.Message);
                _trouble = e.Message;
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
        TimeSpan turns = TurnEach * info.InstanceCount < TurnsMax ? TurnEach * info.InstanceCount : TurnsMax;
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
            AgainIfLost = await MayBeLostOnceMoreAsync(due, step.Attempt - 1 - failures, stopping),
        };
        JobRun? run;
        try
        {
            run = await client.Jobs.TryStartAsync(state.Name, start, state.Schedule.InZone(due), step.Attempt);
        }
        catch (CoordinatorException e) when (IsAboutTheRun(e.Code))
        {
            state.Refused(step, e.Code, time.GetUtcNow());
            return;
        }
        _pause.Reset();
        if (run is null)
        {
            await TellOccupiedAsync(stopping);
            return;
        }
        _isToldOccupied = false;
        _trouble = null;
        if (stopping.IsCancellationRequested)
        {
            // Another instance starts it, as if this one had not been here.
            run.LeaveUnused();
            await run.ReleaseAsync(CancellationToken.None);
            return;
        }
        DateTimeOffset now = time.GetUtcNow();
        state.Started(step, run.FencingToken, now);
        // Of a retry or of what somebody asked for nobody has waited since its time.
        _ = RunAsync(new JobStart(run, failures, step.Attempt == 1 ? now - due : TimeSpan.Zero, start.AgainIfLost));
    }

    /// <summary>A run that ends its process would end all instances, one after the other, for ever.</summary>
    /// <param name="restarts">How often it was started again without having failed.</param>
    private async Task<bool> MayBeLostOnceMoreAsync(DateTimeOffset due, int restarts, CancellationToken stopping)
    {
        if (state.Options.OnLostRun != LostRun.StartAgain)
            return false;
        if (restarts < state.Options.Restarts)
            return true;
        // Instances that were stopped may have handed it over, which is no loss.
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

    private async Task TellOccupiedAsync(CancellationToken stopping)
    {
        state.Occupied(time.GetUtcNow(), _pause.NextDelayWithJitter());
        if (_isToldOccupied)
            return;
        HoldingDescription? held = await client.Locks.DescribeAsync(state.Name, stopping);
        // It was another run, of which the news has come only now.
        if (state.Info?.Run is not null)
            return;
        _isToldOccupied = true;
        JobLog.Occupied(log, state.Name, held?.ToString() ?? "");
    }

    private async Task WaitAsync(DateTimeOffset until, Task changed, CancellationToken stopping)
    {
        TimeSpan remaining = until - time.GetUtcNow();
        TimeSpan wait = until == DateTimeOffset.MaxValue ? Timeout.InfiniteTimeSpan
            : remaining > WholeWaitMax ? remaining * FirstPart < _timerMax ? remaining * FirstPart : _timerMax
            // Timers count whole milliseconds.
            : TimeSpan.FromMilliseconds(Math.Max(Math.Ceiling(remaining.TotalMilliseconds), 1));
        await changed.WaitAsync(wait, time, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        stopping.ThrowIfCancellationRequested();
    }

    /// <summary>What the cluster knows of the job is another than was known here; all else has to do with the cluster.</summary>
    private static bool IsAboutTheRun(ErrorCode code) => code is ErrorCode.RunNotDue or ErrorCode.RunAlreadyStarted
        or ErrorCode.ScheduleReplaced or ErrorCode.JobPaused or ErrorCode.JobNotFound;
}
