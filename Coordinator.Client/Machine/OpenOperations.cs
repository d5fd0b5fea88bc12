using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Tracks all operations without a final response. Operations that are ready to send are indexed by correlation ID, and
/// commands that need a session wait in a queue. Each operation is resent until it is closed. Invariant: every frame is
/// for the machine's own group.
/// </summary>
internal sealed class OpenOperations(
    MachineOptions options, MachineClock clock, EffectList effects, Backoff backoff, Link link, QuorumWatch quorum, KnownCluster cluster)
{
    private readonly TimerHeap<Operation> _timers = new();
    private readonly Dictionary<long, Operation> _open = [];
    private readonly LinkedList<CommandOperation> _unsent = new();
    private readonly SendQueue _sendQueue = new();
    private long _lastId;

    public int Count => _open.Count;

    public Dictionary<long, Operation>.ValueCollection All => _open.Values;

    /// <summary>The commands that are waiting for a session, in order.</summary>
    public IReadOnlyCollection<CommandOperation> Unsent => _unsent;

    public CommandOperation? FirstUnsent => _unsent.First?.Value;

    public TimeSpan NextDue => _timers.NextDue;

    public long NewId() => ++_lastId;

    public Operation[] InOrder() => [.. _open.Values.OrderBy(operation => operation.Id)];

    public bool Contains(Operation operation) => _open.ContainsKey(operation.Id);

    /// <summary>
    /// Returns the sent operation with this correlation ID, or <see langword="null"/> if there is none and the response
    /// must be ignored.
    /// </summary>
    public Operation? FindSent(long correlationId) =>
        _open.TryGetValue(correlationId, out Operation? operation) && operation.IsOnWire ? operation : null;

    public Operation? TakeDue() => _timers.TakeDue(clock.Monotonic);

    /// <summary>Sets the operation's timer to its next due time.</summary>
    public void Arm(Operation operation) => _timers.Arm(operation, operation.NextDue);

    public void Disarm(Operation operation) => _timers.Remove(operation);

    public void Add(Operation operation)
    {
        _open.Add(operation.Id, operation);
        _sendQueue.HoldIfBlocked(operation);
        if (link.IsReady)
            Send(operation);
        Arm(operation);
    }

    public void Add(QueryOperation query)
    {
        MakeFrame(query);
        Add((Operation)query);
    }

    /// <summary>Adds a query that is first sent at its retry time.</summary>
    public void AddForLater(QueryOperation query)
    {
        MakeFrame(query);
        _open.Add(query.Id, query);
        Arm(query);
    }

    /// <summary>
    /// Adds a command to a session. The command gets a request ID, and the bytes for that ID never change.
    /// </summary>
    public void Add(CommandOperation operation, Session session)
    {
        Assign(operation, session);
        Add(operation);
    }

    public void Assign(CommandOperation operation, Session session)
    {
        if (operation.Session is null)
            session.OpenOperations++;
        operation.Session = session;
        session.HasKeys |= operation is WriteOperation { BindsKeys: true };
        operation.Slot = session.Window.Assign(operation);
        Command command = operation.MakeCommand(clock.Monotonic);
        command.SessionId = session.Id;
        command.RequestId = operation.Slot.RequestId;
        command.AnsweredBelow = session.Window.AnsweredBelow;
        operation.Frame = NewFrame(operation);
        operation.Frame.Command = command;
        operation.Sends = 0;
        operation.FirstSent = null;
    }

    /// <summary>Queues a command until a session is available.</summary>
    public void Enqueue(CommandOperation operation)
    {
        operation.Unsent = _unsent.AddLast(operation);
        Arm(operation);
    }

    /// <summary>Removes a command from the queue of commands that are waiting for a session.</summary>
    public void Dequeue(CommandOperation operation)
    {
        if (operation.Unsent is not { } place)
            return;
        _unsent.Remove(place);
        operation.Unsent = null;
    }

    /// <summary>Resets a command and queues it for the next session.</summary>
    public void SendInNextSession(CommandOperation operation)
    {
        Reset(operation);
        Enqueue(operation);
    }

    /// <summary>Closes the command and prepares it to be sent as a new request.</summary>
    public void Reset(CommandOperation operation)
    {
        Close(operation);
        operation.Slot = null;
        operation.Frame = null;
        operation.Sends = 0;
        operation.RetryAt = TimeSpan.MaxValue;
        operation.Id = NewId();
    }

    public void Send(Operation operation)
    {
        if (_sendQueue.IsHeld(operation))
            return;
        if (operation is StreamOperation stream)
            Renew(stream);
        operation.IsOnWire = true;
        operation.Sends++;
        operation.FirstSent ??= clock.Now;
        operation.LastSent = clock.Now;
        operation.RetryAt = TimeSpan.MaxValue;
        operation.OverdueAt =
            operation.IsAnsweredSoon ? clock.Monotonic + options.RequestTimeout : TimeSpan.MaxValue;
        if (operation.IsAnsweredSoon)
            link.Expect();
        if (operation is StreamOperation)
            quorum.OnOwnStateShown();
        link.Send(operation.Frame!);
    }

    /// <summary>Sends the held operations whose barriers have been removed.</summary>
    public void SendUnblocked()
    {
        while (_sendQueue.TakeNext() is { } operation)
        {
            Send(operation);
            Arm(operation);
        }
    }

    /// <summary>Holds back later operations until <paramref name="owner"/> is closed or its barrier is removed.</summary>
    public void AddBarrier(object owner) => _sendQueue.AddBarrier(owner);

    public bool IsHeld(Operation operation) => _sendQueue.IsHeld(operation);

    public void RemoveBarrier(object owner) => _sendQueue.Remove(owner);

    /// <summary>Marks all operations as no longer in flight after the link has closed.</summary>
    public void OnLinkGone()
    {
        foreach (Operation operation in _open.Values)
            operation.IsOnWire = false;
    }

    /// <summary>Resends all open operations on a new link.</summary>
    public void SendAgain()
    {
        foreach (Operation operation in InOrder())
        {
            operation.Failures = 0;
            Send(operation);
            Arm(operation);
        }
    }

    /// <summary>Resends an operation if its retry is due.</summary>
    /// <returns>Whether the server's response is overdue.</returns>
    public bool LookAt(Operation operation)
    {
        bool isOverdue = operation.IsOnWire && clock.Monotonic >= operation.OverdueAt;
        if (isOverdue && clock.Monotonic >= clock.ListeningEnd)
            return true;
        if (isOverdue)
        {
            operation.OverdueAt = clock.ListeningEnd;
        }
        else if (!operation.IsOnWire && clock.Monotonic >= operation.RetryAt)
        {
            // No timer is needed without a link, because the next link starts by sending all open operations.
            operation.RetryAt = TimeSpan.MaxValue;
            if (link.IsReady)
                Send(operation);
        }
        Arm(operation);
        return false;
    }

    public void RetryLater(Operation operation)
    {
        operation.RetryAt = clock.Monotonic + backoff.Pause(++operation.Failures);
        Arm(operation);
    }

    /// <summary>
    /// Retries a command under a new request ID, because the log's result for the old ID is final but not the required
    /// one.
    /// </summary>
    public void Reissue(CommandOperation operation)
    {
        operation.Slot!.IsClosed = true;
        Assign(operation, operation.Session!);
        RetryLater(operation);
    }

    /// <summary>Withdraws an operation whose response is no longer needed.</summary>
    public void Withdraw(Operation operation)
    {
        if (operation.IsOnWire)
            Abandon(operation);
        CloseInDoubt(operation);
    }

    /// <summary>Closes an operation that has no result from the log. A copy may still be in transit, so a command is revoked.</summary>
    public void CloseInDoubt(Operation operation)
    {
        Session? session = (operation as CommandOperation)?.Session;
        Close(operation);
        if (session is not null && operation is CommandOperation { Sends: > 0, Slot: { } slot })
            Revoke(session, slot.RequestId);
    }

    /// <summary>Revokes a request, and holds back all later operations until the log has confirmed that (rule 30).</summary>
    public void Revoke(Session session, long requestId)
    {
        RevokeOperation revoke = new(requestId) { Id = NewId() };
        AddBarrier(revoke);
        effects.Add(new ClientEffect.RevocationChanged(revoke, IsOpen: true));
        Add(revoke, session);
    }

    /// <summary>Notifies the server that the response to an operation is no longer needed.</summary>
    public void Abandon(Operation operation)
    {
        ClientFrame frame = NewFrame(operation.Id);
        frame.Abandon = new Abandon();
        link.Send(frame);
    }

    /// <summary>
    /// Marks an operation as no longer in flight, because its response has arrived or is no longer expected.
    /// </summary>
    public void OffWire(Operation operation)
    {
        operation.IsOnWire = false;
        if (operation.IsAnsweredSoon)
            link.Unexpect();
    }

    /// <summary>Nothing more is sent or expected for this operation.</summary>
    public void Close(Operation operation)
    {
        _open.Remove(operation.Id);
        _sendQueue.Remove(operation);
        Disarm(operation);
        if (operation.IsOnWire)
            OffWire(operation);
        if (operation is CommandOperation command)
            CloseCommand(command);
        if (operation is RevokeOperation revoke)
            effects.Add(new ClientEffect.RevocationChanged(revoke, IsOpen: false));
    }

    public ClientFrame NewFrame(Operation operation)
    {
        ClientFrame frame = NewFrame(operation.Id);
        frame.TraceParent = operation.TraceParent ?? "";
        return frame;
    }

    public ClientFrame NewFrame(long correlationId) => new() { CorrelationId = correlationId, Group = options.Group };

    private void MakeFrame(QueryOperation query)
    {
        query.Query.SeenIndex = cluster.SeenIndex;
        query.Frame = NewFrame(query);
        query.Frame.Query = query.Query;
    }

    private void CloseCommand(CommandOperation command)
    {
        Dequeue(command);
        if (command.Session is not { } session)
            return;
        // Keep the slot open while the acquire's cancel is open, because the cancel still needs the stored result.
        command.Slot!.IsClosed |= command is not AcquireOperation { IsResolved: true, Cancel: not null };
        command.Session = null;
        session.OpenOperations--;
    }

    /// <summary>
    /// Prepares a stream for each send. It gets a new correlation ID, so that pages of an earlier send are ignored, and
    /// it resumes after the last page. The caller must rearm the timer, because the timer order depends on the ID.
    /// </summary>
    private void Renew(StreamOperation stream)
    {
        Disarm(stream);
        _open.Remove(stream.Id);
        stream.Id = NewId();
        _open.Add(stream.Id, stream);
        Watch watch = stream.Resume();
        watch.SeenIndex = cluster.SeenIndex;
        stream.Frame = NewFrame(stream.Id);
        stream.Frame.Watch = watch;
    }
}
