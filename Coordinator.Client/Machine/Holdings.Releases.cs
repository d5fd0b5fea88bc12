using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Releases or caches grants. The next caller in this client gets a cached lock immediately, with the same token.
/// Invariant: after the cluster requests a cached lock, the lock is released as soon as it is unused.
/// </summary>
internal sealed partial class Holdings
{
    public void BeginRelease(ReleaseOperation release)
    {
        Holding holding = release.Holding;
        if (holding.Node is null)
        {
            // If the client has already started its own release, the caller waits for that release.
            if (holding.Releasing.Count > 0)
                PassCaller(release, holding.Releasing[0]);
            callers.Complete(release, new Completion.Released());
            return;
        }
        if (Keep(release))
            return;
        AwaitDowngrade(holding);
        holding.Releasing.Add(release);
        for (int part = 1; part < holding.Request.Names.Count; part++)
            holding.Releasing.Add(new ReleaseOperation(holding, part) { Id = open.NewId() });
        foreach (ReleaseOperation part in holding.Releasing.ToArray())
            open.Add(part, holding.Session);
        // Drop the grant after sending the release, so that the log sees the release before the next queued acquire.
        Drop(holding);
    }

    /// <summary>Completes the release of one resource. The caller is completed after the last resource.</summary>
    public void EndRelease(ReleaseOperation release)
    {
        open.Close(release);
        List<ReleaseOperation> unfinished = release.Holding.Releasing;
        unfinished.Remove(release);
        if (unfinished.Count > 0)
            PassCaller(release, unfinished[0]);
        callers.Complete(release, new Completion.Released());
    }

    /// <summary>
    /// Moves the caller and its deadline from one release to another, unless the other release already has a caller.
    /// </summary>
    private void PassCaller(ReleaseOperation from, ReleaseOperation to)
    {
        if (from.Caller is null || to.Caller is not null)
            return;
        (to.Caller, from.Caller) = (from.Caller, null);
        to.GiveUpAt = from.GiveUpAt;
        open.Arm(to);
    }

    /// <summary>Releases a grant that has no caller.</summary>
    private void GiveBack(Holding holding) => BeginRelease(new ReleaseOperation(holding) { Id = open.NewId() });

    /// <summary>Removes a grant from the client's state and serves the waiters behind it.</summary>
    public void Drop(Holding holding)
    {
        holding.Session.Holdings.Remove(holding.Node!);
        holding.Node = null;
        _unused.Remove(holding);
        _deadlines.Remove(holding);
        EndUnmeasured(holding);
        foreach (LocalQueue queue in holding.Queues)
        {
            queue.Leave(holding);
            if (queue.Waiting.First is { Value: var upgrade } && upgrade.Upgrades == holding)
            {
                callers.Complete(upgrade, new Completion.Refused(ErrorCode.LockNotHeld, HoldingText.Of(ErrorCode.LockNotHeld, HoldingKind.Lock, isShared: true)));
                _queues.Leave(upgrade);
            }
        }
        Serve(holding.Queues);
    }

    /// <summary>Tries to cache a lock instead of releasing it.</summary>
    /// <returns><see langword="true"/> if the lock was cached, in which case nothing is sent to the cluster.</returns>
    private bool Keep(ReleaseOperation release)
    {
        Holding holding = release.Holding;
        if (release.Caller is null || !_unused.HasRoom
            || holding is not { IsKept: true, IsReleaseRequested: false, Session: { Phase: SessionPhase.Open, IsUnobserved: false } })
        {
            return false;
        }
        _unused.Add(holding);
        // The next handle gets its own monitor.
        holding.Monitor = null;
        callers.Complete(release, new Completion.Released());
        if (_unused.Surplus is { } surplus)
            GiveBack(surplus);
        Serve(holding.Queues);
        return true;
    }

    /// <summary>
    /// Serves an acquire from a matching cached lock. A cached lock that does not match the request is released.
    /// </summary>
    private bool TakeKept(AcquireOperation acquire)
    {
        if (FindKept(acquire) is { } kept)
        {
            _unused.Remove(kept);
            kept.Arrival = acquire.Arrival;
            callers.Complete(acquire, new Completion.Acquired(kept));
            return true;
        }
        // Occupy the queues first, so that the releases do not let another waiter pass this acquire.
        foreach (LocalQueue queue in acquire.Queues)
            queue.Acquires.Add(acquire);
        foreach (LocalQueue queue in acquire.Queues)
        {
            if (queue.Holdings is [{ Unused: not null } other])
                GiveBack(other);
        }
        return false;
    }

    /// <summary>
    /// Finds a cached lock that satisfies the acquire. If its session is in doubt, another client might hold the lock,
    /// so the cache is bypassed.
    /// </summary>
    private Holding? FindKept(AcquireOperation acquire) =>
        acquire.Queues is [{ Holdings: [{ Unused: not null } kept] }] && kept.Request.CanServe(acquire.Request) && !IsInDoubt(kept.Session)
            ? kept
            : null;

    /// <summary>
    /// Releases unused cached locks when an acquire hits a quota or session limit, and temporarily caches fewer locks.
    /// </summary>
    /// <returns>Whether capacity was freed after the acquire was sent, so that a retry can succeed.</returns>
    private bool MakeRoomFor(AcquireOperation acquire, CommandResult result)
    {
        if ((result.Quota is not { Kind: QuotaKind.Holdings } && result.Error != ErrorCode.TooManyHoldings) || acquire is not { Caller: not null, Cancel: null })
            return false;
        foreach (Holding unused in _unused.MakeRoom())
            GiveBack(unused);
        return acquire.LastSent.Monotonic <= _unused.RoomMadeAt;
    }

    /// <summary>Releases the unused cached locks of a session, so that it can end when it holds nothing.</summary>
    private void GiveBackKept(Session session)
    {
        foreach (Holding holding in session.Holdings.Where(holding => holding.Unused is not null).ToArray())
            GiveBack(holding);
    }

    /// <summary>Starts draining the current session, so that a new session takes over.</summary>
    public void DrainCurrent()
    {
        Session full = sessions.Current!;
        sessions.DrainCurrent();
        GiveBackKept(full);
    }
}
