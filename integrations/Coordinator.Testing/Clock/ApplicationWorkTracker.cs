using System.Diagnostics;
using Coordinator.Contracts;

namespace Coordinator.Testing.Clock;

/// <summary>
/// Tracks the application work that Coordinator starts, so that simulated time does not overtake its asynchronous I/O,
/// which occupies no thread. Invariant: the same work times out at most once. This class is thread-safe.
/// </summary>
internal sealed class ApplicationWorkTracker
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(20);

    private readonly object _gate = new();

    /// <summary>The work that can be busy. Thousands of idle partitions must not slow down every step.</summary>
    private readonly HashSet<TrackedWork> _watched = [];
    private readonly HashSet<string> _timedOut = [];
    private bool _isChanged;

    /// <summary>Receives the message about work that has timed out.</summary>
    public Action<string> Report { get; set; } = message => Console.Error.WriteLine(message);

    /// <summary>Tracks the calling flow until the result is disposed.</summary>
    /// <param name="isFinite">Whether the work is expected to finish.</param>
    /// <param name="isPaused">Returns whether the test has paused the work's machine.</param>
    public IDisposable Begin(string description, bool isFinite, Func<bool> isPaused)
    {
        NetworkIOListener.Listen();
        TrackedWork work = TrackedWork.Current = new(this, description, isFinite, isPaused);
        Change(work, () => { });
        return work;
    }

    /// <summary>Changes the state of work, which this tracker's lock protects.</summary>
    public void Change(TrackedWork work, Action change)
    {
        lock (_gate)
        {
            change();
            bool wasWatched = _watched.Remove(work);
            bool isWatched = work.CanBeBusy && !_timedOut.Contains(work.Description) && _watched.Add(work);
            _isChanged |= wasWatched || isWatched;
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Blocks until all work is idle or has timed out.</summary>
    /// <param name="settle">Waits until no thread is busy. A request that is open after that needs time.</param>
    /// <param name="awaitsEnd">Whether finite work is also busy unless it awaits simulated time or the cluster.</param>
    public void WaitUntilIdle(Action settle, bool awaitsEnd, TimeSpan timeout)
    {
        Dictionary<TrackedWork, long> busySince = [];
        while (true)
        {
            settle();
            lock (_gate)
            {
                TrackedWork[] busy = [.. _watched.Where(work => work.IsBusy(awaitsEnd))];
                if (busy.Length == 0 && !_isChanged)
                    return;
                foreach (TrackedWork work in busy)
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

    private void TimeOut(TrackedWork work, TimeSpan timeout)
    {
        _watched.Remove(work);
        _timedOut.Add(work.Description);
        Report($"{work.Description} is still busy after {DurationFormat.Of(timeout)} of real time, so simulated time continues without it. "
            + $"If it needs longer, increase {nameof(TestClusterOptions)}.{nameof(TestClusterOptions.InactivityTimeout)}. "
            + $"To keep it in progress without this delay, await Task.Delay with {nameof(TestCluster)}.{nameof(TestCluster.Time)}.");
    }
}
