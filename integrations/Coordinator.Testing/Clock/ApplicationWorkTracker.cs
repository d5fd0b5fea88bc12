using System.Diagnostics;
using Coordinator.Contracts;

namespace Coordinator.Testing.Clock;

/// <summary>
/// Tracks job runs and calls of partition sources, so that skipped time does not overtake their asynchronous I/O, which
/// occupies no thread. Invariant: the same work times out at most once. This class is thread-safe.
/// </summary>
internal sealed class ApplicationWorkTracker
{
    private static readonly AsyncLocal<Work?> Current = new();
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly object _gate = new();
    private readonly HashSet<Work> _active = [];
    private readonly HashSet<string> _timedOut = [];
    private bool _isChanged;

    /// <summary>Receives the message about work that has timed out.</summary>
    public Action<string> Report { get; set; } = message => Console.Error.WriteLine(message);

    /// <summary>
    /// Records that the calling flow's work awaits simulated time or the cluster, until the result is disposed.
    /// </summary>
    public static IDisposable? BeginWait() => Current.Value is { } work ? new Wait(work) : null;

    /// <summary>Tracks the calling flow until the result is disposed.</summary>
    /// <param name="isPaused">Returns whether the test has paused the work's machine.</param>
    public IDisposable Begin(string description, Func<bool> isPaused)
    {
        Work work = Current.Value = new(this, description, isPaused);
        lock (_gate)
        {
            if (!_timedOut.Contains(description))
                _isChanged |= _active.Add(work);
        }
        return work;
    }

    /// <summary>Blocks until all work has ended, has timed out, or awaits simulated time or the cluster.</summary>
    /// <param name="settle">Waits until no thread is busy. A request that is open after that needs time.</param>
    public void WaitUntilIdle(Action settle, TimeSpan timeout)
    {
        Dictionary<Work, long> busySince = [];
        while (true)
        {
            settle();
            lock (_gate)
            {
                Work[] busy = [.. _active.Where(work => work.IsBusy)];
                if (busy.Length == 0 && !_isChanged)
                    return;
                foreach (Work work in busy)
                {
                    if (!busySince.TryAdd(work, Stopwatch.GetTimestamp()) && Stopwatch.GetElapsedTime(busySince[work]) >= timeout)
                        TimeOut(work, timeout);
                }
                if (!_isChanged)
                    Monitor.Wait(_gate, PollInterval);
                _isChanged = false;
            }
        }
    }

    private void TimeOut(Work work, TimeSpan timeout)
    {
        _active.Remove(work);
        _timedOut.Add(work.Description);
        Report($"{work.Description} has not finished after {DurationFormat.Of(timeout)} of real time, so {nameof(TestCluster.SkipAsync)} continues without it. "
            + $"If it needs longer, increase {nameof(TestClusterOptions)}.{nameof(TestClusterOptions.InactivityTimeout)}. "
            + $"To keep it in progress without this delay, await Task.Delay with {nameof(TestCluster)}.{nameof(TestCluster.Time)}.");
    }

    private sealed class Work(ApplicationWorkTracker tracker, string description, Func<bool> isPaused) : IDisposable
    {
        private readonly HashSet<Wait> _waits = [];

        public string Description => description;

        public bool IsBusy => _waits.Count == 0 && !isPaused();

        public void Add(Wait wait) => Change(() => _waits.Add(wait));

        public void Remove(Wait wait) => Change(() => _waits.Remove(wait));

        public void Dispose() => Change(() => tracker._active.Remove(this));

        private void Change(Func<bool> change)
        {
            lock (tracker._gate)
            {
                tracker._isChanged |= tracker._active.Contains(this) && change();
                Monitor.PulseAll(tracker._gate);
            }
        }
    }

    private sealed class Wait : IDisposable
    {
        private readonly Work _work;

        public Wait(Work work)
        {
            _work = work;
            work.Add(this);
        }

        public void Dispose() => _work.Remove(this);
    }
}
