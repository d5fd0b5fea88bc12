using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// A request for a holding. Invariant: once sent it ends only with the log's word (granted, not acquired, cancelled) or
/// with its session; that nobody waits for it any more doesn't end it (rule 16).
/// </summary>
internal sealed class AcquireOperation(AcquireRequest request, TimeSpan wait) : CommandOperation
{
    /// <summary>Of an exclusive lock.</summary>
    public AcquireOperation(string name, TimeSpan wait) : this(new AcquireRequest { Names = [name] }, wait)
    {
    }

    /// <summary>Of the exclusive lock in the place of the shared one.</summary>
    public AcquireOperation(Holding upgrades, TimeSpan wait) : this(upgrades.Request, wait) => Upgrades = upgrades;

    public AcquireRequest Request { get; } = request;

    /// <summary>The shared holding that is to become exclusive; its session is this one's.</summary>
    public Holding? Upgrades { get; }

    /// <summary>Zero: a try. <see cref="Timeout.InfiniteTimeSpan"/>: unbounded.</summary>
    public TimeSpan Wait { get; } = wait;

    public bool IsTry => Wait == TimeSpan.Zero;

    public bool IsBounded => Wait != Timeout.InfiniteTimeSpan;

    /// <summary>End of a bounded wait.</summary>
    public TimeSpan WaitEnd { get; set; } = TimeSpan.MaxValue;

    /// <summary>When the client ends the wait itself, because the silo, which should have, was not heard.</summary>
    public TimeSpan CancelAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>When it has waited for so long that the reason is looked for, once.</summary>
    public TimeSpan IsLongAt { get; set; } = TimeSpan.MaxValue;

    /// <summary>The client's own queues for what it wants; none for what a session may hold many times.</summary>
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

    /// <summary>Its session's holding when this was sent, which it may turn out to have entered once more.</summary>
    public Holding? Joins { get; set; }

    public CancelOperation? Cancel { get; set; }

    /// <summary>
    /// Whether the wait has left its session's <see cref="RequestWindow"/>. The cluster then knows it only while it is
    /// queued or granted, and stores no other result.
    /// </summary>
    public bool IsDetached => Slot is { IsClosed: true };

    /// <summary>The log's word is known.</summary>
    public bool IsResolved { get; set; }

    /// <summary>Granted while a cancel that releases was on its way: that cancel's answer decides.</summary>
    public CommandResult? Unclaimed { get; set; }

    /// <summary>Granted, and handed out once it is known how much is left of its maximum hold.</summary>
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

    /// <summary>What this client holds of the one lock that it asks for.</summary>
    public Holding? FindHeld(Predicate<Holding> isWanted) => Queues is [var queue] ? queue.Holdings.Find(isWanted) : null;

    public override Command MakeCommand(TimeSpan now)
    {
        TimeSpan remaining = WaitEnd - now;
        // What is left of a bounded wait may be nothing: then one try is still owed.
        long waitMicroseconds = IsProbe ? 0 : !IsBounded ? -1 : IsTry || remaining <= TimeSpan.Zero ? 0 : Microseconds(remaining);
        AcquireLock acquire = Request.ToAcquireLock(waitMicroseconds, Upgrades is not null);
        acquire.UpgradedRequestId = Upgrades?.RequestId ?? 0;
        return new Command { AcquireLock = acquire };
    }

    // Rounded up: a wait of less than a microsecond is still a wait, not a try.
    private static long Microseconds(TimeSpan time) =>
        (time.Ticks + TimeSpan.TicksPerMicrosecond - 1) / TimeSpan.TicksPerMicrosecond;
}
