using System.Runtime.CompilerServices;

namespace Coordinator.Peers.Threads;

/// <summary>
/// The threads that run the loops, writes and epoch reads of all peers in one database. The thread pool is not used,
/// because an application that blocks it would stall every other instance of the cluster.
/// </summary>
/// <remarks>
/// Work that one of these threads schedules wakes no other thread. A turn, its write and the next turn therefore run on
/// one thread. Threads start on demand and never spin.
/// <para>Invariants: work starts in the order in which it was scheduled. A thread that starts work while more work is
/// queued wakes another thread, so a blocked write or a long turn delays no other peer.</para>
/// </remarks>
internal sealed class PeerThreads(string name = "Coordinator peers", int? maxThreads = null) : IDisposable
{
    /// <summary>The default thread limit. The write and the epoch read can each block one of them.</summary>
    internal static readonly int MaxThreads = 2 + Math.Clamp(Environment.ProcessorCount, 2, 8);

    [ThreadStatic]
    private static PeerThreads? _ofThisThread;

    private readonly Lock _gate = new();
    private readonly Queue<Action> _queued = new();

    // A stack reuses the thread that ran last, whose caches are still warm.
    private readonly Stack<AutoResetEvent> _sleeping = new();
    private int _count;
    private bool _isWaking;
    private bool _isDisposed;

    /// <summary>The number of threads that have started and not ended.</summary>
    public int Count => Volatile.Read(ref _count);

    /// <summary>Schedules work, which must not throw. A caller on these threads must not block afterward.</summary>
    public void Schedule(Action work)
    {
        AutoResetEvent? woken;
        lock (_gate)
        {
            _queued.Enqueue(work);
            woken = _ofThisThread == this ? null : FindHelp();
        }
        woken?.Set();
    }

    /// <summary>Schedules work that can block and throw. The caller does not resume on these threads.</summary>
    /// <param name="cancellationToken">Cancels the work if it has not started.</param>
    public Task<T> RunAsync<T>(Func<T> work, CancellationToken cancellationToken)
    {
        TaskCompletionSource<T> result = new(TaskCreationOptions.RunContinuationsAsynchronously);
        CancellationTokenRegistration registration = cancellationToken.UnsafeRegister((_, token) => result.SetCanceled(token), null);
        Schedule(() =>
        {
            registration.Dispose();
            if (result.Task.IsCanceled)
                return;
            try
            {
                result.SetResult(work());
            }
            catch (OperationCanceledException e)
            {
                result.SetCanceled(e.CancellationToken);
            }
            // The caller might have stopped waiting, and would not observe a failure.
            catch (Exception) when (cancellationToken.IsCancellationRequested)
            {
                result.SetCanceled(cancellationToken);
            }
            catch (Exception e)
            {
                result.SetException(e);
            }
        });
        return result.Task;
    }

    /// <summary>Lets another thread start the scheduled work, because the current thread stays busy.</summary>
    public void HandOver()
    {
        AutoResetEvent? woken;
        lock (_gate)
            woken = FindHelp();
        woken?.Set();
    }

    /// <summary>
    /// Ends each thread as soon as no work is queued. Later work still runs, so that a peer that outlives its database
    /// can stop.
    /// </summary>
    public void Dispose()
    {
        lock (_gate)
        {
            _isDisposed = true;
            while (_sleeping.TryPop(out AutoResetEvent? sleeping))
                sleeping.Set();
        }
    }

    /// <summary>Ensures that a thread is on its way to the queued work, unless all threads are busy.</summary>
    /// <returns>The event to set after leaving the lock, if a sleeping thread was chosen.</returns>
    private AutoResetEvent? FindHelp()
    {
        if (_isWaking || _queued.Count == 0)
            return null;
        _isWaking = _sleeping.TryPop(out AutoResetEvent? sleeping) || TryStart();
        return sleeping;
    }

    private bool TryStart()
    {
        if (_count == (maxThreads ?? MaxThreads))
            return false;
        try
        {
            new Thread(Run) { IsBackground = true, Name = name }.UnsafeStart();
        }
        catch (Exception e) when (e is OutOfMemoryException or ThreadStartException && _count > 0)
        {
            // The process cannot start more threads, so the existing threads run the work.
            return false;
        }
        _count++;
        return true;
    }

    private void Run()
    {
        _ofThisThread = this;
        using AutoResetEvent wake = new(initialState: false);
        while (RunQueued(wake))
            wake.WaitOne();
    }

    /// <summary>
    /// Runs work until none is queued. This is a separate method so that a sleeping thread keeps no peer alive.
    /// </summary>
    /// <returns><see langword="false"/> if the thread must end instead of sleeping.</returns>
    [MethodImpl(MethodImplOptions.NoInlining)]
    private bool RunQueued(AutoResetEvent wake)
    {
        for (bool hasWoken = true; ; hasWoken = false)
        {
            Action? work;
            AutoResetEvent? woken;
            lock (_gate)
            {
                if (hasWoken)
                    _isWaking = false;
                if (!_queued.TryDequeue(out work))
                {
                    if (_isDisposed)
                        _count--;
                    else
                        _sleeping.Push(wake);
                    return !_isDisposed;
                }
                woken = FindHelp();
            }
            woken?.Set();
            work();
        }
    }
}
