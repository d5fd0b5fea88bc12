using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// A request in progress. Invariant: its frame is created once per request ID and resent unchanged, except for the
/// responses that it acknowledges. A resend is therefore always recognized as the same request (rule 14).
/// </summary>
internal abstract class Operation : ITimed
{
    /// <summary>The correlation ID, which also reflects the submission order.</summary>
    public long Id { get; set; }

    /// <summary>
    /// The loop's object for the waiting caller, or <see langword="null"/> if the caller has been completed or the
    /// operation is internal.
    /// </summary>
    public object? Caller { get; set; }

    /// <summary>
    /// The scope that determines the group if the group count was unknown at submission, or <see langword="null"/> if
    /// the operation is for this machine's group.
    /// </summary>
    public Scope? Scope { get; set; }

    /// <summary>
    /// The W3C <c>traceparent</c> value of the caller's span, or <see langword="null"/> if there is no span.
    /// </summary>
    public string? TraceParent { get; set; }

    /// <summary>The frame to send, or <see langword="null"/> if it has not been created yet.</summary>
    public ClientFrame? Frame { get; set; }

    /// <summary>The number of times that the frame has been sent.</summary>
    public int Sends { get; set; }

    /// <summary>The time at which the frame was first sent. A log entry can result from any send.</summary>
    public ClientInstant? FirstSent { get; set; }

    /// <summary>
    /// The time at which the frame was last sent. A response on a link always belongs to the last send.
    /// </summary>
    public ClientInstant LastSent { get; set; }

    /// <summary>The number of consecutive transient rejections.</summary>
    public int Failures { get; set; }

    /// <summary>Whether the operation was sent on the current link and has no response yet.</summary>
    public bool IsOnWire { get; set; }

    /// <summary>
    /// The time of the next retry after a rejection, or <see cref="TimeSpan.MaxValue"/> if no retry is scheduled.
    /// </summary>
    public TimeSpan RetryAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>
    /// The time at which the client switches to another server if no response has arrived. It applies only while the
    /// operation is in flight.
    /// </summary>
    public TimeSpan OverdueAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>
    /// The time at which the call times out, or <see cref="TimeSpan.MaxValue"/> if it has no timeout.
    /// </summary>
    public TimeSpan GiveUpAt { get; set; } = TimeSpan.MaxValue;

    public TimeSpan Due { get; set; }

    public int HeapIndex { get; set; } = -1;

    /// <summary>
    /// Whether a prompt response is expected. It is <see langword="false"/> for operations such as waits and watches.
    /// </summary>
    public virtual bool IsAnsweredSoon => true;

    /// <summary>
    /// Whether the operation is exempt from the limit on open requests. Releases are exempt because other callers wait
    /// for them, and renewals because they cannot be delayed.
    /// </summary>
    public virtual bool IsAlwaysLetIn => false;

    /// <summary>Whether the operation waits for the barriers in the <see cref="SendQueue"/>. Cancels and renewals do not.</summary>
    public virtual bool IsOrdered => false;

    /// <summary>The next time at which the operation needs attention.</summary>
    public virtual TimeSpan NextDue
    {
        get
        {
            TimeSpan due = IsOnWire ? OverdueAt : RetryAt;
            return Caller is not null && GiveUpAt < due ? GiveUpAt : due;
        }
    }
}

/// <summary>A read, which can safely be retried or dropped.</summary>
internal sealed class QueryOperation(Query query) : Operation
{
    public Query Query { get; } = query;

    /// <summary>Whether the query is a health probe, which is exempt from the limit on open requests.</summary>
    public bool IsProbe { get; init; }

    /// <summary>
    /// Whether the query is the machine's own check that the server can reach a quorum. That check has a separate
    /// timeout.
    /// </summary>
    public bool IsQuestion { get; init; }

    public override bool IsAnsweredSoon => !IsQuestion;

    public override bool IsAlwaysLetIn => IsProbe;

    // A caller reads to learn the outcome of a write that it has given up, so that outcome must be final by then.
    public override bool IsOrdered => Caller is not null && !Query.Serializable && !IsProbe;

    /// <summary>
    /// For an internal query of a grant's remaining hold time, the preceding mark. Otherwise <see langword="null"/>.
    /// </summary>
    public MarkOperation? Measures { get; init; }

    /// <summary>
    /// For an internal query that diagnoses a long wait, the search that it belongs to. Otherwise
    /// <see langword="null"/>.
    /// </summary>
    public CycleSearch? Searches { get; init; }

    /// <summary>
    /// For an internal query of whether remote waiters still exist, the affected queue. Otherwise
    /// <see langword="null"/>.
    /// </summary>
    public LocalQueue? LooksAt { get; init; }
}

/// <summary>
/// A command that is written to the log within a session. Invariant: it has a session and a request ID exactly from its
/// first send.
/// </summary>
internal abstract class CommandOperation : Operation
{
    public Session? Session { get; set; }

    public RequestSlot? Slot { get; set; }

    /// <summary>The node in the queue of commands that are waiting for a session.</summary>
    public LinkedListNode<CommandOperation>? Unsent { get; set; }

    public override bool IsOrdered => this is WriteOperation or AcquireOperation or ReleaseOperation or HoldingOperation;

    /// <summary>Creates a new command in which only the operation is set.</summary>
    public abstract Command MakeCommand(TimeSpan now);
}

/// <summary>A write, such as a configuration change.</summary>
internal sealed class WriteOperation(Command command) : CommandOperation
{
    public Command.OperationOneofCase Kind => command.OperationCase;

    /// <summary>
    /// Whether the command can bind keys to its session or follow a job, both of which end with the session.
    /// </summary>
    public bool BindsKeys { get; } = command.PutConfig is { BindSession: true } || command.PutJob is { Once: false }
        || (command.Transaction is { } transaction
            && transaction.Then.Concat(transaction.Else).Any(operation => operation.Put is { BindSession: true }));

    public override Command MakeCommand(TimeSpan now) => command.Clone();
}

/// <summary>
/// Releases one resource of a grant. It is retried until it is confirmed or its session ends. If it reports the result
/// of a job run, it is retried until the session has ended in the log.
/// </summary>
internal sealed class ReleaseOperation(Holding holding, int part = 0) : CommandOperation
{
    public Holding Holding { get; } = holding;

    /// <summary>Whether the caller waits for the cluster's confirmation without a timeout.</summary>
    public bool IsPatient { get; init; }

    public override bool IsAlwaysLetIn => true;

    public override Command MakeCommand(TimeSpan now) => new() { ReleaseLock = Holding.ToReleaseLock(part) };
}

/// <summary>
/// An operation that only the holder of a grant can perform, which is a downgrade, proclaim or handover.
/// </summary>
internal sealed class HoldingOperation(Holding holding, Command command) : CommandOperation
{
    public Holding Holding { get; } = holding;

    public Command.OperationOneofCase Kind => command.OperationCase;

    public bool IsDowngrade => Kind == Command.OperationOneofCase.DowngradeLock;

    public override bool IsAlwaysLetIn => true;

    // An upgrade can change the token between the caller's request and this call.
    public override Command MakeCommand(TimeSpan now) => IsDowngrade ? new() { DowngradeLock = Holding.ToDowngradeLock() } : command.Clone();
}

/// <summary>
/// A no-op log entry that provides a time reference. It cancels an already granted acquire without releasing it. The
/// log time after this entry is an upper bound for the log time at its first send.
/// </summary>
internal sealed class MarkOperation(Holding holding) : CommandOperation
{
    /// <summary>The grant whose remaining time is read afterward.</summary>
    public Holding Holding { get; } = holding;

    public override Command MakeCommand(TimeSpan now) => new() { CancelWait = new CancelWait { RequestId = Holding.RequestId } };
}

/// <summary>
/// Cancels the wait of an acquire. It is retried until it is confirmed or the session ends (rule 16).
/// </summary>
internal sealed class CancelOperation(AcquireOperation acquire, bool releaseIfGranted) : CommandOperation
{
    public AcquireOperation Acquire { get; } = acquire;

    /// <summary>
    /// Whether to release a grant that preceded the cancel, because the caller has left. Otherwise the grant is
    /// returned to the caller.
    /// </summary>
    public bool ReleaseIfGranted { get; } = releaseIfGranted;

    public override Command MakeCommand(TimeSpan now) => new()
    {
        CancelWait = new CancelWait { RequestId = Acquire.Slot!.RequestId, ReleaseIfGranted = ReleaseIfGranted },
    };
}

/// <summary>
/// Finalizes the outcome of a request that the client has abandoned (rule 30). If the request has not reached the log,
/// its ID is consumed and a late copy is rejected. If it is an acquire that was granted, the grant is released as
/// unused.
/// </summary>
internal sealed class RevokeOperation(long requestId) : CommandOperation
{
    public override Command MakeCommand(TimeSpan now) =>
        new() { CancelWait = new CancelWait { RequestId = requestId, ReleaseIfGranted = true } };
}

/// <summary>An operation that completes when a session is open. It sends no command of its own.</summary>
internal sealed class OpenSessionOperation : CommandOperation
{
    public override Command MakeCommand(TimeSpan now) => throw new InvalidOperationException("OpenSessionOperation has no command to send.");
}

/// <summary>Ends a session that is no longer needed, which releases all of its grants.</summary>
internal sealed class EndSessionOperation : CommandOperation
{
    public override Command MakeCommand(TimeSpan now) => new() { EndSession = new EndSession() };
}
