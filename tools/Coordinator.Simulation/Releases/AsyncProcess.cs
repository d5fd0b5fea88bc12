using Coordinator.Simulation.Cluster;

namespace Coordinator.Simulation.Releases;

/// <summary>
/// Runs code that awaits, on the simulation's time and in its one thread. Invariants: what has waited goes on within an event, and nowhere
/// else; once the process is killed none of it goes on, not even a <c>finally</c>.
/// </summary>
internal sealed class AsyncProcess(World world) : TimeProvider
{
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

    /// <summary>What it throws ends the run.</summary>
    public void Start(Func<Task> work) => After(0, () => _ = RunAsync(work));

    public Task DelayAsync(long delayUs)
    {
        var over = new TaskCompletionSource();
        After(delayUs, over.SetResult);
        return over.Task;
    }

    /// <summary>The way to complete what somebody awaits.</summary>
    public void After(long delayUs, Action action) => world.Events.After(delayUs, () =>
    {
        if (!IsKilled)
            RunWithoutContext(action);
    });

    /// <summary>Under a test runner's context or scheduler .NET would hand continuations to other threads.</summary>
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

        public bool Change(TimeSpan dueTime, TimeSpan period) => throw new NotSupportedException("This timer fires once, when it was told to.");

        public void Dispose() => IsDisposed = true;

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }
    }
}
