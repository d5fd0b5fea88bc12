using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>A resource as the cluster knows it: each kind has names of its own.</summary>
internal readonly record struct ResourceKey(HoldingKind Kind, string Name);

/// <summary>What is wanted, apart from how long it is waited for. Valid: whoever makes one has checked it.</summary>
internal sealed record AcquireRequest
{
    public HoldingKind Kind { get; init; }

    /// <summary>All of them or none. Several only of locks.</summary>
    public required IReadOnlyList<string> Names { get; init; }

    public bool IsShared { get; init; }

    /// <summary>Shared, with the right to an upgrade, which one session has at a time.</summary>
    public bool IsUpgradeable { get; init; }

    /// <summary>Of a semaphore.</summary>
    public int Permits { get; init; }

    /// <summary>Of a semaphore: its permits in all.</summary>
    public int Limit { get; init; }

    /// <summary>Zero: without an end of its own.</summary>
    public TimeSpan MaxHold { get; init; }

    public TimeSpan LockDelay { get; init; }

    /// <summary>Nobody else gets it before so long has passed since the grant.</summary>
    public TimeSpan AtLeast { get; init; }

    public string Label { get; init; } = "";

    public string TraceId { get; init; } = "";

    /// <summary>Whoever holds it in the same session may enter it once more.</summary>
    public bool IsReentrant { get; init; }

    /// <summary>The session may go on holding it when its handle is released, until another one wants it.</summary>
    public bool IsKept { get; init; }

    /// <summary>A wait that could only end by this client's own doing is refused; null: as the client's options say.</summary>
    public bool? RefusesDeadlock { get; init; }

    /// <summary>One session serves all of the program's tasks: while one waits, another may release what it waits for.</summary>
    public bool IsConcurrent => RefusesDeadlock != true;

    /// <summary>Of an election: what the leader publishes.</summary>
    public string Value { get; init; } = "";

    /// <summary>The run of a job that the lock is taken for; null: none.</summary>
    public StartRun? Run { get; init; }

    /// <summary>A session may have many holdings of it, so that nobody has to wait in the client's own queue.</summary>
    public bool IsCounted => Kind == HoldingKind.Semaphore;

    /// <summary>A grant that nobody has received is not as if it had never been: the cluster has to hear that it was not used.</summary>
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

    /// <summary>Whether what this was granted is all that the other asks for. Those who wait elsewhere see this one's label.</summary>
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
            // The readers of one client share their session's holding: each enters it once more.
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
