using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using Stopwatch = System.Diagnostics.Stopwatch;

namespace Coordinator.Testing.Clock;

/// <summary>
/// Counts the work items that one test has queued for other threads, whenever they are outside the test's execution
/// context. A pool thread can wait a long time for a CPU before it enters that context or after it has left it. Without
/// this count, simulated time would advance in the meantime. This class is thread-safe.
/// </summary>
/// <remarks>
/// The execution context does not show when a work item ends, because a work item can switch contexts at any time. The
/// counter therefore renames the thread, and a work item has ended when the pool has restored the name.
/// <see cref="ThreadPoolSelfCheck"/> verifies that the runtime does so.
/// </remarks>
internal sealed class QueuedWorkCounter
{
    /// <summary>The divisor that is applied to a work item timeout each time that the timeout expires.</summary>
    private const int TimeoutDivisor = 4;

    /// <summary>
    /// The maximum number of times that the wait for queued work is repeated while the thread pool has no free thread
    /// to run that work.
    /// </summary>
    private const int MaxStarvedWaits = 30;

    /// <summary>How often a blocked thread is checked again, because it might only wait briefly for a lock.</summary>
    private const int MaxRechecks = 3;

    /// <summary>How often a running work item is polled without sleeping. Most end within microseconds.</summary>
    private const int MaxSpins = 40;

    private const string BusyThreadName = "Coordinator test work";

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan RecheckInterval = TimeSpan.FromMilliseconds(5);
    private static readonly TimeSpan MinTimeout = TimeSpan.FromMilliseconds(1);
    private static readonly ConcurrentDictionary<long, Item> InPool = [];
    private static readonly ConditionalWeakTable<Thread, QueuedWorkCounter> OwnThreads = [];

    [ThreadStatic]
    private static Item? _taken;

    [ThreadStatic]
    private static QueuedWorkCounter? _borrower;

    private readonly object _gate = new();
    private readonly HashSet<Item> _open = [];
    private readonly List<Thread> _dedicated = [];
    private TimeSpan _queuedTimeout = TestActivityTracker.WaitTimeout;
    private TimeSpan _takenTimeout = TestActivityTracker.WaitTimeout;

    /// <summary>The counter that counts the calling thread's current work item, if any.</summary>
    public static QueuedWorkCounter? OfWorkItem => _taken?.Owner;

    /// <summary>
    /// Whether every work item that the test has queued was tracked until it ended. If so, the thread pool itself does
    /// not have to be inspected.
    /// </summary>
    public bool IsComplete =>
        ThreadPoolEventListener.AreReceived && _queuedTimeout == TestActivityTracker.WaitTimeout && _takenTimeout == TestActivityTracker.WaitTimeout;

    /// <summary>Records that a work item was queued to the thread pool. It is called on the queuing thread.</summary>
    public static void Enqueued(long id)
    {
        QueuedWorkCounter? owner = TestActivityTracker.OfCaller?.Queued ?? OfWorkItem ?? _borrower;
        if (owner is null && !OwnThreads.TryGetValue(Thread.CurrentThread, out owner))
            return;
        Item item = owner.Add(id);
        // If the same work item is already in the queue, count it only once.
        if (!InPool.TryAdd(id, item))
            item.Dispose();
    }

    /// <summary>
    /// Records that a work item was dequeued from the thread pool. It is called on the thread that is about to run the
    /// work item.
    /// </summary>
    public static void Dequeued(long id)
    {
        Arrived();
        if (InPool.TryRemove(id, out Item? item))
            Take(item);
    }

    /// <summary>
    /// Stops counting the calling thread's current work item as pending. Call this method when the work item has ended,
    /// or when the test's <see cref="TestActivityTracker"/> starts to count the thread instead.
    /// </summary>
    public static void Arrived()
    {
        _taken?.Dispose();
        _taken = null;
    }

    /// <summary>
    /// Reverses <see cref="BorrowThread"/>. Work that the calling thread queues afterward no longer counts as a test's
    /// work.
    /// </summary>
    public static void ReturnThread()
    {
        if (_borrower is not { } borrower)
            return;
        _borrower = null;
        lock (borrower._gate)
            borrower._dedicated.Remove(Thread.CurrentThread);
    }

    /// <summary>
    /// Counts any work that the calling thread queues from now on as this test's work, even though the thread is shared
    /// by the whole process.
    /// </summary>
    public void BorrowThread()
    {
        ReturnThread();
        _borrower = this;
        Dedicate(Thread.CurrentThread);
    }

    /// <summary>Starts a thread that works only for this test, without flowing the execution context.</summary>
    public void Start(Thread thread)
    {
        OwnThreads.Add(thread, this);
        Dedicate(thread);
        thread.UnsafeStart();
    }

    /// <summary>Returns the threads that this test has started or is borrowing.</summary>
    public Thread[] GetDedicatedThreads()
    {
        lock (_gate)
            return [.. _dedicated];
    }

    /// <summary>Counts work that is queued outside the thread pool, until the result is disposed.</summary>
    public IDisposable Open() => Add(0);

    /// <summary>Counts the calling thread pool thread as pending work until its current work item has ended.</summary>
    public void CountRest()
    {
        Arrived();
        Take(Add(0));
    }

    /// <summary>
    /// Blocks until none of the test's queued work items is pending. The wait has timeouts because two kinds of work
    /// items might never end. The first kind is never dequeued. The second kind blocks its thread, possibly until
    /// simulated time advances. The timeout for each kind shrinks whenever it expires.
    /// </summary>
    /// <param name="runningTimeout">The maximum wait for a work item that is known to be running.</param>
    /// <param name="prolonged">Called whenever such a work item prolongs the wait.</param>
    public void WaitUntilIdle(TimeSpan runningTimeout, Action prolonged)
    {
        lock (_gate)
        {
            TimeSpan running = TimeSpan.Zero;
            for (int starved = 0, rechecks = 0; HasPending();)
            {
                Item[] before = [.. _open];
                int taken = before.Count(item => item.IsTaken);
                TimeSpan timeout = taken == 0 ? _queuedTimeout : rechecks == 0 ? _takenTimeout : RecheckInterval;
                if (WaitUntilNonePending(timeout) || !_open.SetEquals(before) || before.Count(item => item.IsTaken) != taken)
                {
                    (running, rechecks) = (TimeSpan.Zero, 0);
                    continue;
                }
                running += timeout;
                bool isRunning = running < runningTimeout && before.Any(item => item.IsRunning);
                rechecks = isRunning || rechecks == MaxRechecks || taken == 0 ? 0 : rechecks + 1;
                if (rechecks > 0)
                    continue;
                if (isRunning)
                    prolonged();
                else if (taken > 0)
                    GiveUp(item => item.IsTaken, ref _takenTimeout);
                else if (ThreadPool.PendingWorkItemCount == 0 || ++starved >= MaxStarvedWaits)
                    GiveUp(_ => true, ref _queuedTimeout);
            }
        }
    }

    private static void Take(Item item)
    {
        // Rename the thread first. Otherwise, the work item would appear to have ended.
        if (Thread.CurrentThread.Name != BusyThreadName)
            Thread.CurrentThread.Name = BusyThreadName;
        _taken = item;

        lock (item.Owner._gate)
        {
            item.Taker = Thread.CurrentThread;
            Monitor.PulseAll(item.Owner._gate);
        }
    }

    private bool HasPending()
    {
        _open.RemoveWhere(static item => item.HasEnded);
        return _open.Count > 0;
    }

    /// <summary>Polls the work items, because the pool does not report their end. The caller holds the lock.</summary>
    private bool WaitUntilNonePending(TimeSpan timeout)
    {
        long startedAt = Stopwatch.GetTimestamp();
        SpinWait spinner = default;
        while (HasPending())
        {
            if (Stopwatch.GetElapsedTime(startedAt) >= timeout)
                return false;

            bool mightEndSoon = spinner.Count < MaxSpins && _open.All(static item => item.IsTaken);
            if (mightEndSoon)
                SpinWithoutLock(ref spinner);
            else if (Monitor.Wait(_gate, PollInterval))
                spinner.Reset();
        }
        return true;
    }

    private void SpinWithoutLock(ref SpinWait spinner)
    {
        Monitor.Exit(_gate);
        spinner.SpinOnce(sleep1Threshold: -1);
        Monitor.Enter(_gate);
    }

    private void Dedicate(Thread thread)
    {
        lock (_gate)
        {
            _dedicated.RemoveAll(static other => (other.ThreadState & ThreadState.Stopped) != 0);
            _dedicated.Add(thread);
        }
    }

    private Item Add(long id)
    {
        Item item = new(this, id);
        lock (_gate)
            _open.Add(item);
        return item;
    }

    private void GiveUp(Func<Item, bool> isUnheard, ref TimeSpan timeout)
    {
        foreach (Item item in _open.Where(isUnheard).ToArray())
        {
            InPool.TryRemove(KeyValuePair.Create(item.Id, item));
            _open.Remove(item);
        }
        timeout = timeout / TimeoutDivisor > MinTimeout ? timeout / TimeoutDivisor : MinTimeout;
    }

    private sealed class Item(QueuedWorkCounter owner, long id) : IDisposable
    {
        /// <summary>The thread that runs the work item. The owner's lock protects this property.</summary>
        public Thread? Taker { get; set; }

        public bool IsTaken => Taker is not null;

        public bool HasEnded => Taker is { Name: not BusyThreadName };

        public bool IsRunning => Taker is { } thread && TestActivityTracker.IsRunning(thread);

        public QueuedWorkCounter Owner => owner;

        public long Id => id;

        public void Dispose()
        {
            lock (owner._gate)
            {
                if (owner._open.Remove(this) && owner._open.Count == 0)
                    Monitor.PulseAll(owner._gate);
            }
        }
    }
}
