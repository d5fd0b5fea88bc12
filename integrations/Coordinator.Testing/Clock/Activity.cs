namespace Coordinator.Testing.Clock;

/// <summary>
/// Counts the work that is running for one test, so that simulated time advances only when that work is idle. It counts
/// busy client threads, and threads that run the test's code or code that the test started. The latter are identified
/// by the execution context, which .NET flows through awaits, tasks and callbacks. This class is thread-safe.
/// </summary>
internal sealed class Activity
{
    /// <summary>Work that runs this long without starting other work is no longer waited for.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(20);

    /// <summary>
    /// A thread that is sleeping in this many checks while no other thread is busy is considered blocked, possibly
    /// waiting for simulated time. On a busy machine, fewer checks could just mean a contended lock or a thread start.
    /// </summary>
    private const int SleepingLooksMax = 10;

    private static readonly AsyncLocal<Activity?> Current = new(FlowChanged);

    /// <summary>
    /// The activity for which this thread is waiting for time to advance. The thread is not counted until it leaves
    /// that context.
    /// </summary>
    [ThreadStatic]
    private static Activity? _excused;

    private readonly object _gate = new();

    /// <summary>The threads that are running the test's own code.</summary>
    private readonly HashSet<Thread> _threads = [];

    /// <summary>
    /// The sleeping threads, each with the number of checks in which it was sleeping. A thread that wakes and sleeps
    /// again between two checks is not detected.
    /// </summary>
    private readonly Dictionary<Thread, int> _asleep = [];
    private int _running;

    /// <summary>
    /// The amount of running work that is no longer waited for because it exceeded <see cref="Patience"/>.
    /// </summary>
    private int _givenUp;
    private int _users;
    private long _version;

    /// <summary>A counter that increases whenever work starts.</summary>
    public long Version => Interlocked.Read(ref _version);

    /// <summary>
    /// The activity of the test in whose execution context the caller runs, or <see langword="null"/> if there is none.
    /// </summary>
    public static Activity? OfCaller => Current.Value;

    /// <summary>The work that the test has queued but that is not running yet.</summary>
    public QueuedWork Queued { get; } = new();

    /// <summary>
    /// Returns the activity of the current test, which its clusters share. The caller must call <see cref="Leave"/>
    /// later.
    /// </summary>
    public static Activity Join()
    {
        Activity joined = Current.Value is { } present && Volatile.Read(ref present._users) > 0 ? present : new Activity();
        Interlocked.Increment(ref joined._users);
        Current.Value = joined;
        CountedContext.Install(joined);
        return joined;
    }

    public void Leave() => Interlocked.Decrement(ref _users);

    /// <summary>
    /// Counts the caller's work from now on. The cluster might have been created in another context, such as a shared
    /// fixture.
    /// </summary>
    public void Enter()
    {
        if (Current.Value != this)
            Current.Value = this;
        CountedContext.Install(this);
    }

    /// <summary>Runs a test callback on a thread of the test framework.</summary>
    /// <param name="queued">The item that counted the callback while it was queued.</param>
    public void Run(IDisposable queued, Action callback)
    {
        bool isCountedHere = Count(Thread.CurrentThread);
        queued.Dispose();
        try
        {
            callback();
        }
        finally
        {
            if (isCountedHere)
                End(Thread.CurrentThread);
        }
    }

    /// <summary>Stops counting the calling thread, which is about to wait for the other threads.</summary>
    public void Excuse()
    {
        if (Current.Value != this || _excused == this)
            return;
        _excused = this;
        End(Thread.CurrentThread);
    }

    /// <summary>Records an event that other threads might react to.</summary>
    public void Note() => Interlocked.Increment(ref _version);

    public void Begin()
    {
        lock (_gate)
        {
            Interlocked.Increment(ref _version);
            _running++;
        }
    }

    public void End()
    {
        lock (_gate)
        {
            _running--;
            _givenUp = Math.Min(_givenUp, _running);
            if (IsAtRest())
                Monitor.PulseAll(_gate);
        }
    }

    /// <summary>Blocks until all counted threads are idle or blocked.</summary>
    public void WaitForRest()
    {
        lock (_gate)
        {
            TimeSpan waited = TimeSpan.Zero;
            while (!IsAtRest())
            {
                long seen = Version;
                bool isTold = Monitor.Wait(_gate, LookInterval);
                waited = isTold || Version != seen ? TimeSpan.Zero : waited + LookInterval;
                if (waited >= Patience)
                    _givenUp = _running;
                if (!isTold && _threads.Count(IsAsleep) == _running)
                {
                    foreach (Thread thread in _threads)
                        _asleep[thread] = _asleep.GetValueOrDefault(thread) + 1;
                }
            }
        }
    }

    private bool IsAtRest()
    {
        if (_running <= _givenUp)
            return true;
        foreach (Thread awake in _asleep.Keys.Where(thread => !IsAsleep(thread)).ToArray())
            _asleep.Remove(awake);
        return _running <= _asleep.Values.Count(looks => looks >= SleepingLooksMax);
    }

    private static bool IsAsleep(Thread thread) => (thread.ThreadState & ThreadState.WaitSleepJoin) != 0;

    private void Begin(Thread thread)
    {
        // Skip dedicated threads, such as those of a logger or file watcher, because they never leave the context.
        if (thread.IsThreadPoolThread || SynchronizationContext.Current is not null)
            Count(thread);
    }

    /// <summary>Starts counting a thread.</summary>
    /// <returns><see langword="false"/> if the thread is already counted.</returns>
    private bool Count(Thread thread)
    {
        lock (_gate)
        {
            if (!_threads.Add(thread))
                return false;
            Begin();
            return true;
        }
    }

    private void End(Thread thread)
    {
        lock (_gate)
        {
            if (!_threads.Remove(thread))
                return;
            _asleep.Remove(thread);
        }
        End();
    }

    private static void FlowChanged(AsyncLocalValueChangedArgs<Activity?> change)
    {
        // A task leaves the execution context when its delegate ends, but then still runs its continuations.
        if (change is { ThreadContextChanged: true, CurrentValue: null } && Task.CurrentId is not null && Thread.CurrentThread.IsThreadPoolThread)
            change.PreviousValue?.Queued.CountRest();
        if (change.PreviousValue is { } left && left == _excused)
            _excused = null;
        else
            change.PreviousValue?.End(Thread.CurrentThread);
        if (change.CurrentValue is not { } entered)
            return;
        entered.Begin(Thread.CurrentThread);
        QueuedWork.Arrived();
    }
}
