namespace Coordinator.Client.Machine;

/// <summary>
/// The client's queue for one resource. A session holds or waits for a lock only once, so other callers of the client
/// wait here in order of arrival. Invariant: the queue has several occupants only if they can share the session's
/// grant, or if the resource is a semaphore. Permits that are held do not occupy the queue.
/// </summary>
internal sealed class LocalQueue(ResourceKey key)
{
    // The server's default limit, both for the waiters of a resource and for the entries into a lock.
    private const int MaxCapacity = 1024;

    private double _capacity = MaxCapacity;

    public ResourceKey Key { get; } = key;

    /// <summary>The acquires that were passed on to the cluster and whose end is not known.</summary>
    public List<AcquireOperation> Acquires { get; } = [];

    public List<Holding> Holdings { get; } = [];

    public LinkedList<AcquireOperation> Waiting { get; } = new();

    /// <summary>The tries whose result depends on one of <see cref="Acquires"/>. They block no waiter.</summary>
    public LinkedList<AcquireOperation> Tries { get; } = new();

    /// <summary>
    /// Whether another client waits behind this client's readers. New readers wait until the current readers or that
    /// waiter have left. Otherwise, overlapping readers could pass a writer forever.
    /// </summary>
    public bool IsAwaited { get; set; }

    /// <summary>Whether a query is in progress to check that <see cref="IsAwaited"/> is still true.</summary>
    public bool IsLookedAt { get; set; }

    /// <summary>
    /// The last arrival before the session was granted the lock. Readers up to this one enter together.
    /// </summary>
    public long LastArrivalBeforeGrant { get; set; }

    public int OccupantCount => Acquires.Count + Holdings.Count;

    public bool IsIdle => OccupantCount == 0 && Waiting.Count == 0 && Tries.Count == 0;

    /// <summary>Whether a caller of this client holds the lock.</summary>
    public bool IsInUse => Holdings is not ([] or [{ Unused: not null }]);

    /// <summary>Whether the occupants keep out every waiter that does not reenter the lock.</summary>
    public bool IsClosed => IsInUse ? !IsHeldShared : Acquires.Count > 0;

    public bool IsUpgrading =>
        Waiting.First is { Value.Upgrades: not null } || Acquires.Exists(acquire => acquire.Upgrades is not null);

    /// <summary>
    /// Whether a caller is waiting for an upgrade. An upgrade that is being canceled does not count, because it blocks
    /// only briefly.
    /// </summary>
    public bool IsUpgradeWanted =>
        Waiting.First is { Value.Upgrades: not null } || Acquires.Exists(acquire => acquire is { Upgrades: not null, Caller: not null });

    private bool IsHeldShared => Holdings.TrueForAll(holding => holding.IsShared);

    private bool HasCapacity => OccupantCount + 1 <= _capacity;

    /// <summary>
    /// Returns whether the occupants let <paramref name="acquire"/> go to the cluster, regardless of other waiters.
    /// </summary>
    public bool Admits(AcquireOperation acquire)
    {
        // Only the cluster knows whether permits are available.
        if (acquire.Request.IsCounted)
            return acquire.IsTrying || HasCapacity;
        // The upgrade would also make the other local readers' grant exclusive, so it waits until they have left.
        if (acquire.Upgrades is not null)
            return Acquires.Count == 0 && Holdings.Count == 1;
        if (!IsInUse)
            return Acquires.Count == 0 || (acquire.IsTrying && !IsAwaited && HasCapacity && Acquires.TrueForAll(other => CanJoin(acquire, other)));
        if (Acquires.Exists(other => other.Upgrades is not null))
            return false;
        if (!IsHeldShared)
            return acquire.Request.IsReentrant;
        if (acquire.Request is not { IsShared: true, IsUpgradeable: false })
            return false;
        // The remote waiter may have left, so a try goes to the cluster. Overlapping tries would block that waiter.
        return acquire.Request.MayHoldAlready || (HasCapacity && (!IsAwaited || (acquire.IsTrying && Acquires.Count == 0)));
    }

    /// <summary>Returns whether a try can pass a waiter because the two would share the lock.</summary>
    /// <remarks>
    /// A waiter that is behind tries alone goes next. Otherwise, overlapping tries could pass it forever.
    /// </remarks>
    public bool LetsJoin(AcquireOperation acquire, AcquireOperation waiter) =>
        acquire.IsTrying && CanJoin(acquire, waiter) && (IsInUse || Acquires.Exists(other => !other.IsTrying));

    /// <summary>
    /// Returns whether a try fails regardless of how the cluster responds to the client's earlier acquires.
    /// </summary>
    public bool HasRivalOf(AcquireOperation tried) => Acquires.Concat(Waiting).Any(other =>
        other.Caller is not null && !CanJoin(tried, other)
        // A failed try shows only that a request which needs at least as much fails too.
        && (!other.IsTrying || (other.Request.Names.Count == 1 && (!tried.Request.IsShared || (tried.Request.IsUpgradeable && other.Request.IsShared)))));

    /// <summary>The server rejected one of the acquires because of a limit, so only the other occupants fit.</summary>
    public void ReduceCapacity() => _capacity = Math.Clamp(OccupantCount - 1, 1, _capacity);

    /// <summary>Counts a grant. The capacity grows by one after as many grants as fit at a time.</summary>
    public void GrowCapacity() => _capacity = Math.Min(_capacity + 1 / _capacity, MaxCapacity);

    public void Leave(Holding holding)
    {
        Holdings.Remove(holding);
        IsAwaited &= OccupantCount > 0;
    }

    public void Leave(AcquireOperation acquire)
    {
        Acquires.Remove(acquire);
        IsAwaited &= OccupantCount > 0;
    }

    private static bool CanJoin(AcquireOperation acquire, AcquireOperation other) =>
        other is { Caller: not null, Cancel: null, Upgrades: null } && acquire.Request.CanShareWith(other.Request);
}
