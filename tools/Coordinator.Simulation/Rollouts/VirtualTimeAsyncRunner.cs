using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Rollouts;

/// <summary>
/// Runs async code on the simulation's virtual time and single thread. Continuations run only inside simulation events.
/// After the process is killed, no continuation runs, not even a <c>finally</c> block.
/// </summary>
internal sealed class VirtualTimeAsyncRunner(SimulatedWorld world) : TimeProvider
{
    private long _pausedUntilUs;

    public bool IsKilled { get; private set; }

    public override long TimestampFrequency => 1_000_000;

    public override long GetTimestamp() => world.Events.NowUs;

    public override DateTimeOffset GetUtcNow() => DateTimeOffset.FromUnixTimeMilliseconds(world.UnixMs);

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        var timer = new SingleTimer();
        After((long)dueTime.TotalMicroseconds, () =>
        {
            if (!timer.IsDisposed)
                callback(state);
        });
        return timer;
    }

    public void Kill() => IsKilled = true;

    /// <summary>Pauses the process. Actions that become due meanwhile run afterward, in their order.</summary>
    public void Pause(long durationUs) => _pausedUntilUs = Math.Max(_pausedUntilUs, world.Events.NowUs + durationUs);

    /// <summary>Starts async work. An exception from it ends the simulation run.</summary>
    public void Start(Func<Task> work) => After(0, () => _ = RunAsync(work));

    public Task DelayAsync(long delayUs)
    {
        var over = new TaskCompletionSource();
        After(delayUs, over.SetResult);
        return over.Task;
    }

    /// <summary>Schedules an action. Every awaited task must be completed through this method.</summary>
    public void After(long delayUs, Action action) => Schedule(delayUs, () => RunWithoutContext(action));

    /// <summary>Schedules an action that completes no task.</summary>
    public void Schedule(long delayUs, Action action) => world.Events.After(delayUs, () =>
    {
        if (world.Events.NowUs < _pausedUntilUs)
            Schedule(_pausedUntilUs - world.Events.NowUs, action);
        else if (!IsKilled)
            action();
    });

    /// <summary>
    /// Runs an action without the test runner's synchronization context or scheduler, which would move continuations to
    /// other threads.
    /// </summary>
    private static void RunWithoutContext(Action action)
    {
        SynchronizationContext? context = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null);
        try
        {
            var inline = new Task(action);
            inline.RunSynchronously(TaskScheduler.Default);
            inline.GetAwaiter().GetResult();
        }
        finally
        {
            SynchronizationContext.SetSynchronizationContext(context);
        }
    }

    private async Task RunAsync(Func<Task> work)
    {
        Task running = work();
        await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        world.Events.After(0, running.GetAwaiter().GetResult);
    }

    private sealed class SingleTimer : ITimer
    {
        public bool IsDisposed { get; private set; }

        public bool Change(TimeSpan dueTime, TimeSpan period) => throw new NotSupportedException("This timer fires once and cannot be rescheduled.");

        public void Dispose() => IsDisposed = true;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
