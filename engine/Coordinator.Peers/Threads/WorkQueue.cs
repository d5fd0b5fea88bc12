using System.Diagnostics.CodeAnalysis;

namespace Coordinator.Peers.Threads;

/// <summary>A queue with many producers and one consumer, which runs on <see cref="PeerThreads"/>.</summary>
/// <remarks>
/// Invariants: the consumer never runs concurrently with itself, and never inside <see cref="TryAdd"/>. It is called
/// until it has taken every accepted item, unless it throws.
/// </remarks>
internal sealed class WorkQueue<T>
{
    private readonly Lock _gate = new();
    private readonly TaskCompletionSource _drained = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly PeerThreads _threads;
    private readonly Action _consume;
    private readonly Action _run;

    // The consumer swaps the two queues when its own is empty, so it takes the lock once for many items.
    private Queue<T> _added = new();
    private Queue<T> _taking = new();
    private bool _isScheduled;
    private bool _isClosed;

    /// <param name="consume">Takes and processes at least one item. Other queues get a turn between two calls.</param>
    public WorkQueue(PeerThreads threads, Action consume)
    {
        _threads = threads;
        _consume = consume;
        _run = Run;
    }

    /// <summary>Adds an item, or returns <see langword="false"/> if the queue is closed.</summary>
    /// <param name="afterPoolWork">
    /// Whether an idle consumer runs on the thread pool instead, behind the work that is already queued there.
    /// </param>
    public bool TryAdd(T item, bool afterPoolWork = false)
    {
        lock (_gate)
        {
            if (_isClosed)
                return false;
            _added.Enqueue(item);
            if (_isScheduled)
                return true;
            _isScheduled = true;
        }
        if (afterPoolWork)
            ThreadPool.UnsafeQueueUserWorkItem(static run => run(), _run, preferLocal: false);
        else
            _threads.Schedule(_run);
        return true;
    }

    /// <summary>Returns the oldest item. Only the consumer may call this method.</summary>
    public bool TryPeek([MaybeNullWhen(false)] out T item) => Oldest().TryPeek(out item);

    /// <summary>Removes the oldest item. Only the consumer may call this method.</summary>
    public bool TryTake([MaybeNullWhen(false)] out T item) => Oldest().TryDequeue(out item);

    /// <summary>Rejects further items, and waits until the consumer has processed the accepted items.</summary>
    /// <returns>A task that fails if the consumer has thrown an exception.</returns>
    public Task CloseAsync()
    {
        lock (_gate)
        {
            _isClosed = true;
            if (!_isScheduled)
                _drained.TrySetResult();
        }
        return _drained.Task;
    }

    private Queue<T> Oldest()
    {
        if (_taking.Count == 0)
        {
            lock (_gate)
                (_taking, _added) = (_added, _taking);
        }
        return _taking;
    }

    private void Run()
    {
        try
        {
            _consume();
        }
        catch (Exception broken)
        {
            // Consumers handle their own failures, so this is a failure of a handler, such as a logger that throws. An
            // unhandled exception would end the application's process.
            lock (_gate)
                _isClosed = true;
            _drained.SetException(broken);
            return;
        }
        lock (_gate)
        {
            if (_taking.Count == 0 && _added.Count == 0)
            {
                _isScheduled = false;
                if (_isClosed)
                    _drained.SetResult();
                return;
            }
        }
        _threads.Schedule(_run);
    }
}
