using System.Diagnostics;
using Coordinator.Grains.Orleans;

namespace Coordinator.Grains;

/// <summary>Decides when to poll the other silos. An application instance polls slowly while nothing changes.</summary>
internal sealed class SiloPollScheduler(OrleansGroupOptions options)
{
    private static readonly TimeSpan IdlePollInterval = TimeSpan.FromSeconds(2);

    /// <summary>How long the groups must be ready, with unchanged silos, before the polling slows down.</summary>
    private static readonly TimeSpan IdleAfter = TimeSpan.FromSeconds(5);

    private volatile TaskCompletionSource _nextDisturbance = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private long _lastChangeAt;

    /// <summary>Completes when the next poll must not wait for the end of the <see cref="Interval"/>.</summary>
    public Task NextDisturbance => _nextDisturbance.Task;

    public TimeSpan Interval =>
        options.IsApplicationInstance && Stopwatch.GetElapsedTime(Volatile.Read(ref _lastChangeAt)) > IdleAfter ? IdlePollInterval : options.PollInterval;

    /// <summary>
    /// Polls immediately if the polling has slowed down, and then at the normal interval. Call this method when a peer
    /// may have moved.
    /// </summary>
    public void ResumeFastPolling()
    {
        if (options.IsApplicationInstance && Stopwatch.GetElapsedTime(Interlocked.Exchange(ref _lastChangeAt, Stopwatch.GetTimestamp())) > IdleAfter)
            PollNow();
    }

    public void PollNow() =>
        Interlocked.Exchange(ref _nextDisturbance, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).SetResult();
}
