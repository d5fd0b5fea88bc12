using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>Identifies a resource in the cluster. Each kind has its own name space.</summary>
internal readonly record struct ResourceKey(HoldingKind Kind, string Name);

/// <summary>
/// The parameters of an acquire, excluding the wait time. The code that creates a request must validate it.
/// </summary>
internal sealed record AcquireRequest
{
    public HoldingKind Kind { get; init; }

    /// <summary>The names to acquire atomically. Only lock requests can have more than one name.</summary>
    public required IReadOnlyList<string> Names { get; init; }

    public bool IsShared { get; init; }

    /// <summary>
    /// Whether the request is for a shared lock with the right to upgrade, which only one session has at a time.
    /// </summary>
    public bool IsUpgradeable { get; init; }

    /// <summary>The number of semaphore permits to acquire.</summary>
    public int Permits { get; init; }

    /// <summary>The total number of permits of a semaphore.</summary>
    public int Limit { get; init; }

    /// <summary>The maximum hold time, or zero for no limit.</summary>
    public TimeSpan MaxHold { get; init; }

    public TimeSpan LockDelay { get; init; }

    /// <summary>The minimum time after the grant in which no other session can acquire the lock.</summary>
    public TimeSpan AtLeast { get; init; }

    public string Label { get; init; } = "";

    public string TraceId { get; init; } = "";

    /// <summary>Whether the request can reenter a lock that its session already holds.</summary>
    public bool IsReentrant { get; init; }

    /// <summary>
    /// Whether the session can cache the lock after its handle is released, until another session requests it.
    /// </summary>
    public bool IsKept { get; init; }

    /// <summary>
    /// Whether to reject a wait that only this client could end. If <see langword="null"/>, the client's options apply.
    /// </summary>
    public bool? RefusesDeadlock { get; init; }

    /// <summary>
    /// Whether several tasks share the session, so that one task might release a lock while another waits for it.
    /// </summary>
    public bool IsConcurrent => RefusesDeadlock != true;

    /// <summary>The value that the leader of an election publishes.</summary>
    public string Value { get; init; } = "";

    /// <summary>
    /// The job run that the lock is acquired for, or <see langword="null"/> if the request is not for a job.
    /// </summary>
    public StartRun? Run { get; init; }

    /// <summary>
    /// Whether a session can hold several grants of the resource, so that callers need no local queue.
    /// </summary>
    public bool IsCounted => Kind == HoldingKind.Semaphore;

    /// <summary>
    /// Whether the grant has effects even if no caller receives it, so that the cluster must be notified that it was
    /// not used.
    /// </summary>
    public bool LeavesTraces => AtLeast > TimeSpan.Zero || Run is not null;

    public ResourceKey KeyOf(int part) => new(Kind, Names[part]);

    /// <summary>
    /// Whether the caller might already hold the lock, so that waiting for the client's holders could deadlock.
    /// </summary>
    public bool MayHoldAlready => IsReentrant || !IsConcurrent;

    /// <summary>
    /// Returns whether the two requests share one grant of the session, whichever reaches the server first.
    /// </summary>
    public bool CanShareWith(AcquireRequest other) =>
        this is { Names.Count: 1, IsUpgradeable: false } && other is { Names.Count: 1, IsUpgradeable: false }
        && IsShared == other.IsShared && (IsShared || (IsReentrant && other.IsReentrant));

    /// <summary>
    /// Returns whether a cached grant for this request can satisfy <paramref name="other"/>. The labels must match,
    /// because waiters see this request's label.
    /// </summary>
    public bool CanServe(AcquireRequest other) => other.IsKept && other.Label == Label;

    public AcquireLock ToAcquireLock(long waitMicroseconds, bool isUpgrade)
    {
        AcquireLock acquire = new()
        {
            Kind = Kind,
            Name = Names[0],
            WaitUs = waitMicroseconds,
            Shared = IsShared && !isUpgrade,
            Permits = Permits,
            Limit = Limit,
            LockDelayUs = (long)LockDelay.TotalMicroseconds,
            Label = Label,
            TraceId = TraceId,
            Value = Value,
            Upgrade = isUpgrade || IsUpgradeable,
            Upgradeable = IsUpgradeable && !isUpgrade,
            // The readers of one client share their session's grant, and each reader reenters it.
            Reentrant = !isUpgrade && (IsReentrant || (IsShared && !IsUpgradeable)),
            Concurrent = IsConcurrent,
            Kept = IsKept,
        };
        acquire.OwnEnd = acquire.Reentrant;
        if (AtLeast != TimeSpan.Zero)
            (acquire.AtLeastUs, acquire.Value) = ((long)AtLeast.TotalMicroseconds, CommandRules.HeldAtLeastValue);
        if (Run is not null)
            (acquire.Run, acquire.Value) = (Run.Clone(), JobRules.RunValue);
        if (MaxHold > TimeSpan.Zero)
            acquire.MaxHoldUs = (long)MaxHold.TotalMicroseconds;
        foreach (string name in Names.Skip(1))
            acquire.Also.Add(new AlsoAcquire { Kind = Kind, Name = name, Shared = IsShared });
        return acquire;
    }
}
