namespace Coordinator.Client.Machine;

/// <summary>A request id that a session has assigned to an operation.</summary>
internal sealed class RequestSlot(long requestId, CommandOperation operation)
{
    public long RequestId { get; } = requestId;

    public CommandOperation Operation { get; } = operation;

    /// <summary>Whether the cluster may discard the stored result of this request.</summary>
    public bool IsClosed { get; set; }
}

/// <summary>
/// The request ids of one session whose results the cluster must still store (rule 14). Invariants: ids count up from 1
/// and are never reused, and every id below <see cref="AnsweredBelow"/> is closed.
/// </summary>
/// <remarks>
/// An acquire can wait for days, so it does not keep its place in the window. Its slot closes as soon as the cluster
/// has responded to a later request, and the acquire is then <see cref="AcquireOperation.IsDetached">detached</see>.
/// Detaching is safe even if the acquire has not reached the log yet: the cluster rejects it as stale, and the client
/// confirms with a cancel that nothing is held before it acquires again (rule 16).
/// </remarks>
internal sealed class RequestWindow
{
    // The cluster stores 1,024 results for a session. The remainder is reserved for requests that never wait for room.
    private const int MaxSize = 960;

    private readonly Queue<RequestSlot> _slots = new();
    private long _nextId = 1;
    private long _highestAnsweredId;

    public bool HasRoom => _nextId - AnsweredBelow < MaxSize;

    /// <summary>The lowest id whose result the client may still request.</summary>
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
    public void OnAnswered(RequestSlot slot) => _highestAnsweredId = Math.Max(_highestAnsweredId, slot.RequestId);

    // A window that is full of waits gets no response to a later request, so it detaches them without one.
    private bool CanDetach(RequestSlot slot) =>
        slot.Operation is AcquireOperation { IsTry: false, IsOnWire: true, Cancel: null }
        && (slot.RequestId < _highestAnsweredId || _nextId - slot.RequestId >= MaxSize);
}
