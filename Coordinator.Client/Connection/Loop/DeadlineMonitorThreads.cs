using System.Diagnostics;
using Coordinator.Client.Grants;
using Coordinator.Client.Machine.Sessions;

namespace Coordinator.Client.Connection.Loop;

/// <summary>
/// Process-wide threads that monitor the session, lock and lease deadlines of all clients and cancel the LostToken when
/// a deadline passes. The thread pool is not used because blocking application work can delay it. Usually two threads
/// exist, and both sleep.
/// </summary>
/// <remarks>
/// Invariant: before a thread runs cancellation callbacks, which are user code and can block, it ensures that another
/// thread monitors the deadlines. After a process pause, user code resumes at the same moment as these threads.
/// Therefore, no thread start or JIT compilation may happen between reading the clock and canceling a token.
/// </remarks>
/// <param name="start">Starts a thread. It throws if the process cannot start more threads.</param>
internal sealed class DeadlineMonitorThreads(Action<Thread> start)
{
    private static bool _isRehearsed;
    private readonly object _gate = new();
    private readonly HashSet<LostTokenMonitor> _watched = [];
    private readonly Queue<CancellationTokenSource> _cancelled = new();

    // One thread monitors the deadlines, and the other takes over when the first runs callbacks.
    private const int IdleThreads = 2;

    // The number of threads that are not running callbacks.
    private int _idle;

    // Whether a thread is waiting for the next deadline, and the time at which that thread scans all monitors. A scan
    // after each cancellation would take quadratic time when thousands of sessions or leases end together.
    private bool _isWatched;
    private long _nextCheckAt;

    public static DeadlineMonitorThreads OfProcess { get; } = new(static thread => thread.UnsafeStart());

    /// <summary>
    /// Starts monitoring the deadline of a session, lock or lease. This method is called again whenever the deadline is
    /// extended. Each call also tries again to start any monitoring thread that previously failed to start.
    /// </summary>
    public void Watch(LostTokenMonitor monitor)
    {
        lock (_gate)
        {
            _watched.Add(monitor);
            while (_idle < IdleThreads && TryStart())
                continue;

            long checkAt = After(monitor.CheckDueIn());
            if (checkAt < _nextCheckAt)
            {
                _nextCheckAt = checkAt;
                Monitor.PulseAll(_gate);
            }
        }
    }

    public void Forget(LostTokenMonitor monitor)
    {
        lock (_gate)
            _watched.Remove(monitor);
    }

    /// <summary>
    /// Schedules the cancellation of a token, which happens shortly after this method returns. See
    /// <see cref="AwaitCancelled"/>.
    /// </summary>
    public void Cancel(CancellationTokenSource source)
    {
        lock (_gate)
        {
            if (_idle == 0 && !TryStart())
            {
                _ = source.CancelAsync();
                return;
            }
            _cancelled.Enqueue(source);
            Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Waits until the token is marked as canceled, without waiting for its callbacks.</summary>
    public static void AwaitCancelled(CancellationTokenSource source)
    {
        SpinWait spin = default;
        while (!source.IsCancellationRequested)
            spin.SpinOnce();
    }

    /// <summary>Starts another thread.</summary>
    /// <returns><see langword="false"/> if the process cannot start more threads.</returns>
    private bool TryStart()
    {
        try
        {
            start(new Thread(Run) { IsBackground = true, Name = "Coordinator deadlines" });
        }
        catch (Exception e) when (e is OutOfMemoryException or ThreadStartException)
        {
            return false;
        }
        _idle++;
        return true;
    }

    private void Run()
    {
        if (!Interlocked.Exchange(ref _isRehearsed, true))
            Rehearse();
        List<LostTokenMonitor> due = [];
        while (TakeWork(due, out CancellationTokenSource? cancelled))
        {
            if (cancelled is not null)
                RunCallbacks(cancelled);
            foreach (LostTokenMonitor monitor in due)
                monitor.Check();
            due.Clear();
        }
    }

    /// <summary>Waits for a token to cancel or for deadlines that are due.</summary>
    /// <returns><see langword="false"/> if this thread should exit because enough other threads are idle.</returns>
    private bool TakeWork(List<LostTokenMonitor> due, out CancellationTokenSource? cancelled)
    {
        lock (_gate)
        {
            while (true)
            {
                if (_cancelled.TryDequeue(out cancelled))
                {
                    if (_idle > 1 || TryStart())
                        break;
                    // This is the last idle thread, and no new thread can be started. It must keep monitoring the
                    // deadlines, so run the callbacks on the thread pool.
                    _ = cancelled.CancelAsync();
                    continue;
                }
                if (_isWatched && _idle > IdleThreads)
                {
                    _idle--;
                    return false;
                }
                if (_isWatched)
                {
                    Monitor.Wait(_gate);
                    continue;
                }
                if (Stopwatch.GetTimestamp() >= _nextCheckAt)
                {
                    long next = FindDue(due);
                    if (due.Count > 0)
                        return true;
                    _nextCheckAt = next;
                }
                _isWatched = true;
                Monitor.Wait(_gate, MillisecondsUntil(_nextCheckAt));
                _isWatched = false;
            }
            _idle--;
            if (!_isWatched)
                Monitor.PulseAll(_gate);
            return true;
        }
    }

    /// <summary>
    /// Simulates the loss of a dummy lock, so that the code that reports a loss is JIT-compiled before a real loss
    /// occurs.
    /// </summary>
    private static void Rehearse()
    {
        ClientClock clock = new(TimeProvider.System);
        using LostTokenMonitor session = new(clock, null, null, TimeSpan.FromSeconds(1), clock, (_, _) => { });
        using LostTokenMonitor grant = new(clock, null, session, TimeSpan.FromSeconds(1), clock, (_, _) => { });
        grant.CheckedLostToken();
        session.Extend(new GuaranteedValidityPeriod(clock.Now(), TimeSpan.Zero, TimeSpan.Zero));
        // This check finds the dummy session expired, so the deadline threads run their token cancellation code once in
        // advance.
        session.Check();
    }

    /// <summary>Adds each monitor whose deadline must be checked now to <paramref name="due"/>.</summary>
    /// <returns>The timestamp at which the next of the other monitors must be checked.</returns>
    private long FindDue(List<LostTokenMonitor> due)
    {
        long startedAt = Stopwatch.GetTimestamp(), next = long.MaxValue;
        foreach (LostTokenMonitor monitor in _watched)
        {
            TimeSpan dueIn = monitor.CheckDueIn();
            if (dueIn <= TimeSpan.Zero)
                due.Add(monitor);
            else
                next = Math.Min(next, startedAt + TicksOf(dueIn));
        }

        return next;
    }

    /// <summary>Rounds up, so that the thread does not wake before the deadline.</summary>
    private static int MillisecondsUntil(long timestamp) => timestamp == long.MaxValue
        ? Timeout.Infinite
        : (int)Math.Max(0, Math.Ceiling(Stopwatch.GetElapsedTime(Stopwatch.GetTimestamp(), timestamp).TotalMilliseconds));

    private static long TicksOf(TimeSpan time) => (long)(time.TotalSeconds * Stopwatch.Frequency);

    private static long After(TimeSpan time) => Stopwatch.GetTimestamp() + TicksOf(time);

    private void RunCallbacks(CancellationTokenSource source)
    {
        source.CancelWithoutThrowing();
        lock (_gate)
            _idle++;
    }
}
