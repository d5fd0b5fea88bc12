namespace Coordinator.Client.Machine;

/// <summary>A request ID that a session has assigned to an operation.</summary>
internal sealed class RequestSlot(long requestId, CommandOperation operation)
{
    public long RequestId { get; } = requestId;

    public CommandOperation Operation { get; } = operation;

    /// <summary>Whether the cluster may discard the stored result of this request.</summary>
    public bool IsClosed { get; set; }
}

/// <summary>
/// Tracks the request IDs of one session whose results the cluster must still store, so that retries return the same
/// result (safety rule 14). Invariants: IDs count up from 1 and are never reused, and every ID below
/// <see cref="AnsweredBelow"/> is closed.
/// </summary>
/// <remarks>
/// An acquire request can wait for days, so it does not keep its place in the window. Its slot closes as soon as the
/// cluster has responded to a later request, and the acquire request is then
/// <see cref="AcquireOperation.IsDetached">detached</see>. Detaching is safe even if the request has not reached the
/// log yet. In that case, the cluster rejects it as stale, and the client sends a cancellation to confirm that nothing
/// is held before it acquires again (safety rule 16).
/// </remarks>
internal sealed class RequestWindow
{
    // The cluster stores up to 1,024 results per session. The 64 results above this window size are reserved for
    // requests that are sent even if the window is full, such as releases.
    private const int MaxSize = 960;

    private readonly Queue<RequestSlot> _slots = new();
    private long _nextId = 1;
    private long _highestCompletedId;

    public bool HasRoom => _nextId - AnsweredBelow < MaxSize;

    /// <summary>
    /// The lowest request ID whose result the client might still need. The cluster can discard the results of all lower
    /// IDs.
    /// </summary>
    public long AnsweredBelow
    {
        get
        {
            while (_slots.TryPeek(out RequestSlot? first) && (first.IsClosed || CanDetach(first)))
                _slots.Dequeue().IsClosed = true;
            return _slots.TryPeek(out RequestSlot? open) ? open.RequestId : _nextId;
        }
    }

    public RequestSlot Assign(CommandOperation operation)
    {
        RequestSlot slot = new(_nextId++, operation);
        _slots.Enqueue(slot);
        return slot;
    }

    /// <summary>Records that the request has reached the log.</summary>
    public void OnCompleted(RequestSlot slot) => _highestCompletedId = Math.Max(_highestCompletedId, slot.RequestId);

    // A waiting acquire request leaves the window when a later request has a response. It also leaves when the window
    // is full, because a window that contains only waiting requests would never get such a response.
    private bool CanDetach(RequestSlot slot) =>
        slot.Operation is AcquireOperation { IsTry: false, IsOnWire: true, Cancel: null }
        && (slot.RequestId < _highestCompletedId || _nextId - slot.RequestId >= MaxSize);
}
