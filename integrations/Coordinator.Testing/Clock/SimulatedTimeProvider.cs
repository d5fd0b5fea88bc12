using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Testing.Clock;

/// <summary>
/// The simulated time of a test, which tracks when the next timer is due. A test can also skip time. Skipped time
/// passes for application code and for wall clocks, but not for the cluster and its clients. This class is thread-safe.
/// </summary>
internal sealed class SimulatedTimeProvider(DateTimeOffset start, TestActivityTracker activity) : FakeTimeProvider(start)
{
    private readonly Lock _gate = new();
    private readonly HashSet<TestTimer> _timers = [];

    private long _skippedTicks;

    /// <summary>The total time that has been skipped, which the cluster and its clients did not observe.</summary>
    public TimeSpan Skipped => new(Interlocked.Read(ref _skippedTicks));

    /// <summary>The application work that simulated time waits for.</summary>
    public ApplicationWorkTracker Work { get; } = new();

    /// <summary>Returns the due time of the next timer, or <see langword="null"/> if no timer is pending.</summary>
    /// <param name="isApplications">Whether to ignore the timers of the cluster and its clients.</param>
    public DateTimeOffset? NextDue(bool isApplications = false)
    {
        lock (_gate)
        {
            DateTimeOffset next = _timers.Where(timer => !isApplications || !timer.IsClusters)
                .Select(timer => timer.DueAt).Append(DateTimeOffset.MaxValue).Min();
            return next == DateTimeOffset.MaxValue ? null : next;
        }
    }

    /// <summary>
    /// Advances time for application code only, so that the timers of the cluster and its clients keep their remaining
    /// time. Call this method only while all of the test's work is idle.
    /// </summary>
    public void Skip(TimeSpan by)
    {
        (TestTimer Timer, DateTimeOffset DueAt)[] kept;
        lock (_gate)
            kept = [.. _timers.Where(timer => timer.IsClusters && timer.DueAt != DateTimeOffset.MaxValue).Select(timer => (timer, timer.Delay(by)))];
        Interlocked.Add(ref _skippedTicks, by.Ticks);
        Advance(by);
        foreach ((TestTimer timer, DateTimeOffset dueAt) in kept)
            timer.Resume(dueAt);
    }

    public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
    {
        // Install the counting context here too. If the test class created the cluster, the test method might await
        // this timer before it makes any other call that installs the context.
        TrackingSynchronizationContext.Install(activity);
        return CreateTimer(callback, state, dueTime, period, isClusters: false, activity.Note);
    }

    /// <summary>Creates a timer for a client of the cluster.</summary>
    public ITimer CreateClientTimer(Action callback) =>
        CreateTimer(_ => callback(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan, isClusters: true, activity.Note);

    /// <summary>
    /// Creates a timer that drives the cluster's own clock. Its ticks are not recorded as activity of the test.
    /// </summary>
    public ITimer CreateQuietTimer(Action callback) =>
        CreateTimer(_ => callback(), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan, isClusters: true, () => { });

    /// <summary>
    /// Returns whether a timer's state identifies it as the timeout of a cancellation token or of <c>WaitAsync</c>,
    /// whose task is generic unlike that of <c>Task.Delay</c>. Code with such a timer is waiting for something else.
    /// </summary>
    private static bool IsTimeout(object? state) => state is CancellationTokenSource || (state is Task && state.GetType().IsGenericType);

    private TestTimer CreateTimer(
        TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period, bool isClusters, Action reported)
    {
        TestTimer timer = new(this, isClusters, isAwaited: !isClusters && !IsTimeout(state), reported);
        timer.Begin(base.CreateTimer(_ => timer.Fire(callback, state), null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan));
        lock (_gate)
            _timers.Add(timer);
        timer.Change(dueTime, period);
        return timer;
    }

    private sealed class TestTimer(SimulatedTimeProvider time, bool isClusters, bool isAwaited, Action reported) : ITimer
    {
        private ITimer _inner = null!;
        private TimeSpan _period;
        private IDisposable? _wait;

        public DateTimeOffset DueAt { get; private set; } = DateTimeOffset.MaxValue;

        public bool IsClusters => isClusters;

        public void Begin(ITimer inner) => _inner = inner;

        public void Fire(TimerCallback callback, object? state)
        {
            lock (time._gate)
                DueAt = _period > TimeSpan.Zero ? DueAt + _period : DateTimeOffset.MaxValue;
            if (_period <= TimeSpan.Zero)
                SetWait(null);
            reported();
            callback(state);
        }

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            lock (time._gate)
            {
                _period = period;
                DueAt = dueTime < TimeSpan.Zero ? DateTimeOffset.MaxValue : time.GetUtcNow() + dueTime;
            }
            SetWait(isAwaited && dueTime >= TimeSpan.Zero ? TrackedWork.Current?.BeginWait() : null);
            return _inner.Change(dueTime, period);
        }

        /// <summary>Suspends the timer until <see cref="Resume"/> and postpones its due time.</summary>
        public DateTimeOffset Delay(TimeSpan by)
        {
            _inner.Change(Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
            return DueAt += by;
        }

        /// <summary>Restarts the timer unless it was changed after it was suspended.</summary>
        public void Resume(DateTimeOffset dueAt)
        {
            if (DueAt == dueAt)
                Change(dueAt - time.GetUtcNow(), _period > TimeSpan.Zero ? _period : Timeout.InfiniteTimeSpan);
        }

        public void Dispose()
        {
            lock (time._gate)
                time._timers.Remove(this);
            SetWait(null);
            _inner.Dispose();
        }

        public ValueTask DisposeAsync()
        {
            Dispose();
            return ValueTask.CompletedTask;
        }

        private void SetWait(IDisposable? wait) => Interlocked.Exchange(ref _wait, wait)?.Dispose();
    }
}
