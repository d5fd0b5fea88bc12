namespace Coordinator.Server.Instances.Streams;

/// <summary>
/// A synchronization context that runs its callbacks on the thread that calls <see cref="Run"/>. Invariant: every
/// callback runs. The thread pool runs the callbacks that are posted after <see cref="Complete"/>.
/// </summary>
internal sealed class ThreadContext : SynchronizationContext
{
    private readonly Queue<(SendOrPostCallback Callback, object? State)> _work = [];
    private bool _isCompleted;

    public override void Post(SendOrPostCallback d, object? state)
    {
        lock (_work)
        {
            if (!_isCompleted)
            {
                _work.Enqueue((d, state));
                Monitor.Pulse(_work);
                return;
            }
        }
        base.Post(d, state);
    }

    public override SynchronizationContext CreateCopy() => this;

    /// <summary>Runs callbacks until the queue is completed and empty.</summary>
    /// <param name="current">The context in which the callbacks run.</param>
    public void Run(SynchronizationContext current)
    {
        SetSynchronizationContext(current);
        while (Take() is var (callback, state))
            callback(state);
    }

    public void Complete()
    {
        lock (_work)
        {
            _isCompleted = true;
            Monitor.Pulse(_work);
        }
    }

    private (SendOrPostCallback Callback, object? State)? Take()
    {
        lock (_work)
        {
            while (_work.Count == 0 && !_isCompleted)
                Monitor.Wait(_work);
            return _work.Count > 0 ? _work.Dequeue() : null;
        }
    }
}
