using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// A request for a grant. Invariant: once sent, it ends only when the log reports a result (granted, not acquired or
/// canceled) or its session ends. It does not end merely because the caller stops waiting (rule 16).
/// </summary>
internal sealed class AcquireOperation(AcquireRequest request, TimeSpan wait) : CommandOperation
{
    /// <summary>Creates a request for an exclusive lock.</summary>
    public AcquireOperation(string name, TimeSpan wait) : this(new AcquireRequest { Names = [name] }, wait)
    {
    }

    /// <summary>Creates a request that upgrades a shared lock to an exclusive lock.</summary>
    public AcquireOperation(Holding upgrades, TimeSpan wait) : this(upgrades.Request, wait) => Upgrades = upgrades;

    public AcquireRequest Request { get; } = request;

    /// <summary>The shared grant to upgrade. The operation runs in that grant's session.</summary>
    public Holding? Upgrades { get; }

    /// <summary>
    /// The maximum wait. Zero means a single try, and <see cref="Timeout.InfiniteTimeSpan"/> means no limit.
    /// </summary>
    public TimeSpan Wait { get; } = wait;

    public bool IsTry => Wait == TimeSpan.Zero;

    public bool IsBounded => Wait != Timeout.InfiniteTimeSpan;

    /// <summary>The time at which a bounded wait ends.</summary>
    public TimeSpan WaitEnd { get; set; } = TimeSpan.MaxValue;

    /// <summary>
    /// The time at which the client cancels the wait itself if the server has not reported its timeout.
    /// </summary>
    public TimeSpan CancelAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>The time at which a long wait is diagnosed, which happens once.</summary>
    public TimeSpan IsLongAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>
    /// The local queues of the requested names. The list is empty for resources that a session can hold many times.
    /// </summary>
    public IReadOnlyList<LocalQueue> Queues { get; set; } = [];

    /// <summary>
    /// The nodes of the acquire in the lists of <see cref="LocalQueues"/>, while it waits in the client.
    /// </summary>
    public List<LinkedListNode<AcquireOperation>> Places { get; } = [];

    public bool IsInLocalQueue => Places.Count > 0;

    /// <summary>The position of the acquire in the order of the client's queues.</summary>
    public long Arrival { get; set; }

    /// <summary>The time at which the acquire started to wait.</summary>
    public TimeSpan ArrivedAt { get; set; }

    /// <summary>The time of the next yield of a request for several locks, or of the next probe.</summary>
    public TimeSpan YieldAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>The time of the last yield.</summary>
    public TimeSpan YieldedAt { get; set; } = TimeSpan.MinValue;

    /// <summary>Whether the acquire has one of the client's slots for waiting at the server.</summary>
    public bool HasWaitSlot { get; set; }

    /// <summary>Whether the acquire is sent without a wait because the client has no wait slot for it.</summary>
    public bool IsProbe { get; set; }

    /// <summary>The node of the acquire among those that need a wait slot, after a probe has failed.</summary>
    public LinkedListNode<AcquireOperation>? SlotPlace { get; set; }

    /// <summary>
    /// Whether the acquire continues to wait in the client after its request to the server has ended.
    /// </summary>
    public bool ReturnsToQueue { get; set; }

    /// <summary>Whether the acquire is a try, or a wait that expired in the client and ends with a try.</summary>
    public bool IsTrying { get; set; } = wait == TimeSpan.Zero;

    /// <summary>The number of the first quorum check that started after this try.</summary>
    public long QuorumCheck { get; set; }

    /// <summary>The grant that the session held when this request was sent, which the request might reenter.</summary>
    public Holding? Joins { get; set; }

    public CancelOperation? Cancel { get; set; }

    /// <summary>
    /// Whether the wait has left its session's <see cref="RequestWindow"/>. The cluster then knows it only while it is
    /// queued or granted, and stores no other result.
    /// </summary>
    public bool IsDetached => Slot is { IsClosed: true };

    /// <summary>Whether the log's result for this request is known.</summary>
    public bool IsResolved { get; set; }

    /// <summary>
    /// A grant that arrived while a releasing cancel was in flight. The response to the cancel determines the outcome.
    /// </summary>
    public CommandResult? Unclaimed { get; set; }

    /// <summary>A grant that is returned to the caller only after its remaining maximum hold time is known.</summary>
    public Holding? Unmeasured { get; set; }

    public override bool IsAnsweredSoon => IsTry;

    public override TimeSpan NextDue
    {
        get
        {
            TimeSpan due = !IsInLocalQueue ? base.NextDue : IsTrying ? GiveUpAt : WaitEnd;
            if (Caller is not null)
                due = MachineClock.Earlier(due, MachineClock.Earlier(IsLongAt, YieldAt));
            return !IsInLocalQueue && Caller is not null && Cancel is null && CancelAt < due ? CancelAt : due;
        }
    }

    /// <summary>Finds a matching grant that this client holds on the single requested lock.</summary>
    public Holding? FindHeld(Predicate<Holding> isWanted) => Queues is [var queue] ? queue.Holdings.Find(isWanted) : null;

    public override Command MakeCommand(TimeSpan now)
    {
        TimeSpan remaining = WaitEnd - now;
        // If a bounded wait has already elapsed, the request is still sent as one try.
        long waitMicroseconds = IsProbe ? 0 : !IsBounded ? -1 : IsTry || remaining <= TimeSpan.Zero ? 0 : Microseconds(remaining);
        AcquireLock acquire = Request.ToAcquireLock(waitMicroseconds, Upgrades is not null);
        acquire.UpgradedRequestId = Upgrades?.RequestId ?? 0;
        return new Command { AcquireLock = acquire };
    }

    // Round up, so that a wait of less than a microsecond does not become a try.
    private static long Microseconds(TimeSpan time) =>
        (time.Ticks + TimeSpan.TicksPerMicrosecond - 1) / TimeSpan.TicksPerMicrosecond;
}
