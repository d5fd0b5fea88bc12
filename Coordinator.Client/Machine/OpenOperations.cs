using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// All that has no final answer: what was sent, or is to be, by correlation id; and commands that wait for a session, in order.
/// Each is sent again until it is closed. Invariant: all that is sent is for the machine's own group.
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

    /// <summary>Commands that wait for a session, in order.</summary>
    public IReadOnlyCollection<CommandOperation> Unsent => _unsent;

    public CommandOperation? FirstUnsent => _unsent.First?.Value;

    public TimeSpan NextDue => _timers.NextDue;

    public long NewId() => ++_lastId;

    public Operation[] InOrder() => [.. _open.Values.OrderBy(operation => operation.Id)];

    public bool Contains(Operation operation) => _open.ContainsKey(operation.Id);

    /// <summary>What awaits an answer of this id; null: nothing, and the answer is passed over.</summary>
    public Operation? FindSent(long correlationId) =>
        _open.TryGetValue(correlationId, out Operation? operation) && operation.IsOnWire ? operation : null;

    public Operation? TakeDue() => _timers.TakeDue(clock.Monotonic);

    /// <summary>Looks at it again when it wants to be.</summary>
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

    /// <summary>It is sent when its time to be repeated has come.</summary>
    public void AddForLater(QueryOperation query)
    {
        MakeFrame(query);
        _open.Add(query.Id, query);
        Arm(query);
    }

    /// <summary>A command in a session: with a request id of it, and the bytes that go with that id for good.</summary>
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

    /// <summary>It waits for a session.</summary>
    public void Enqueue(CommandOperation operation)
    {
        operation.Unsent = _unsent.AddLast(operation);
        Arm(operation);
    }

    /// <summary>There is a session for it.</summary>
    public void Dequeue(CommandOperation operation)
    {
        if (operation.Unsent is not { } place)
            return;
        _unsent.Remove(place);
        operation.Unsent = null;
    }

    /// <summary>Back to those not sent yet, for the next session.</summary>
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

    /// <summary>What is sent and not answered is so no more.</summary>
    public void OnLinkGone()
    {
        foreach (Operation operation in _open.Values)
            operation.IsOnWire = false;
    }

    /// <summary>All that is open goes out on a new link.</summary>
    public void SendAgain()
    {
        foreach (Operation operation in InOrder())
        {
            operation.Failures = 0;
            Send(operation);
            Arm(operation);
        }
    }

    /// <summary>Sends it again if that is due.</summary>
    /// <returns>Whether the silo has left it unanswered for too long.</returns>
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
            // Without a link there is nothing to time: the next one begins by sending all that is open.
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
    /// Asks again under a new request id: the log's answer to the old one is final, but not what is needed.
    /// </summary>
    public void Reissue(CommandOperation operation)
    {
        operation.Slot!.IsClosed = true;
        Assign(operation, operation.Session!);
        RetryLater(operation);
    }

    /// <summary>Nobody wants the answer any more.</summary>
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

    /// <summary>The silo is told that nobody wants the answer.</summary>
    public void Abandon(Operation operation)
    {
        ClientFrame frame = NewFrame(operation.Id);
        frame.Abandon = new Abandon();
        link.Send(frame);
    }

    /// <summary>It is answered, or the answer is not awaited any more.</summary>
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
        // While an acquire's cancel is open, its result is still asked for.
        command.Slot!.IsClosed |= command is not AcquireOperation { IsResolved: true, Cancel: not null };
        command.Session = null;
        session.OpenOperations--;
    }

    /// <summary>
    /// Before each sending of a stream: it has a correlation id of its own and begins where the last page left off, so that pages of an
    /// earlier sending count for nothing. The caller puts it back among the timers, whose order depends on the id.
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
