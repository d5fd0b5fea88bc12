namespace Coordinator.Client.Connection;

/// <summary>
/// The input queue of the client loop. The loop thread blocks on this queue when it has no work. The queue size is
/// bounded by the number of open calls and buffered stream items. This class is thread-safe.
/// </summary>
/// <param name="platform">
/// The test platform to notify when the loop starts and stops waiting, or <see langword="null"/>.
/// </param>
internal sealed class ClientLoopInputQueue(ISimulatedClientPlatform? platform = null)
{
    private const int BatchSize = 1_024;

    private readonly object _gate = new();
    private readonly Queue<ClientLoopInput> _inputs = new();
    private readonly List<ClientLoopInput> _taken = [];
    private bool _isSignalled;
    private bool _isWaiting;
    private bool _isClosed;

    /// <summary>Adds an input, and by default wakes the loop.</summary>
    /// <returns><see langword="false"/> if <see cref="Close"/> was called and the input was dropped.</returns>
    public bool Post(in ClientLoopInput input, bool wakes = true)
    {
        lock (_gate)
        {
            if (_isClosed)
                return false;
            _inputs.Enqueue(input);
            if (wakes)
                Wake();
            return true;
        }
    }

    /// <summary>
    /// Wakes the loop thread from <see cref="Wait"/>. If the thread is not waiting, its next wait returns immediately.
    /// </summary>
    public void Signal()
    {
        lock (_gate)
            Wake();
    }

    /// <summary>
    /// Blocks until an input is posted, <see cref="Signal"/> is called, or <paramref name="time"/> elapses.
    /// </summary>
    public void Wait(TimeSpan time)
    {
        lock (_gate)
        {
            if (!_isSignalled)
            {
                _isWaiting = true;
                platform?.End();
                Monitor.Wait(_gate, time);
                EndWait();
            }
            _isSignalled = false;
        }
    }

    /// <summary>
    /// Returns the oldest inputs, and wakes the loop if more remain. No input overtakes another one (safety rule 30).
    /// The list is valid until the next call. Calls must not overlap.
    /// </summary>
    public List<ClientLoopInput> TakeBatch()
    {
        _taken.Clear();
        lock (_gate)
        {
            while (_taken.Count < BatchSize && _inputs.TryDequeue(out ClientLoopInput input))
                _taken.Add(input);
            if (_inputs.Count > 0)
                Wake();
            return _taken;
        }
    }

    /// <summary>Stops accepting inputs.</summary>
    /// <returns>The inputs that were posted but not taken.</returns>
    public ClientLoopInput[] Close()
    {
        lock (_gate)
        {
            _isClosed = true;
            ClientLoopInput[] remaining = [.. _inputs];
            _inputs.Clear();
            return remaining;
        }
    }

    private void Wake()
    {
        if (_isSignalled)
            return;
        _isSignalled = true;
        EndWait();
        Monitor.Pulse(_gate);
    }

    private void EndWait()
    {
        if (!_isWaiting)
            return;
        _isWaiting = false;
        platform?.Begin();
    }
}
