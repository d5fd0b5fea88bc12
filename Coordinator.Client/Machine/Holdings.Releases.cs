using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// A holding is given back, or kept: whoever of this client wants it next has it at once, with the same token. Invariant: once the cluster has
/// asked for a kept one, it is given back as soon as it is unused.
/// </summary>
internal sealed partial class Holdings
{
    public void BeginRelease(ReleaseOperation release)
    {
        Holding holding = release.Holding;
        if (holding.Node is null)
        {
            // What the client gave back by itself is waited for by whoever gives it back now.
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
        // Sent before the next in the queue: the log has both in this order.
        Drop(holding);
    }

    /// <summary>One part is released; the caller is told after the last one.</summary>
    public void EndRelease(ReleaseOperation release)
    {
        open.Close(release);
        List<ReleaseOperation> unfinished = release.Holding.Releasing;
        unfinished.Remove(release);
        if (unfinished.Count > 0)
            PassCaller(release, unfinished[0]);
        callers.Complete(release, new Completion.Released());
    }

    /// <summary>Who waits for the one waits for the other, as long as before; unless somebody does already.</summary>
    private void PassCaller(ReleaseOperation from, ReleaseOperation to)
    {
        if (from.Caller is null || to.Caller is not null)
            return;
        (to.Caller, from.Caller) = (from.Caller, null);
        to.GiveUpAt = from.GiveUpAt;
        open.Arm(to);
    }

    /// <summary>Nobody wants it any more.</summary>
    private void GiveBack(Holding holding) => BeginRelease(new ReleaseOperation(holding) { Id = open.NewId() });

    /// <summary>The client no longer counts on the holding.</summary>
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

    /// <returns>Whether that was all: the cluster is not told.</returns>
    private bool Keep(ReleaseOperation release)
    {
        Holding holding = release.Holding;
        if (release.Caller is null || !_unused.HasRoom
            || holding is not { IsKept: true, IsReleaseRequested: false, Session: { Phase: SessionPhase.Open, IsUnobserved: false } })
        {
            return false;
        }
        _unused.Add(holding);
        // Its next handle has a life of its own.
        holding.Monitor = null;
        callers.Complete(release, new Completion.Released());
        if (_unused.Surplus is { } surplus)
            GiveBack(surplus);
        Serve(holding.Queues);
        return true;
    }

    /// <summary>Hands out what is kept for such a request; what is kept and does not serve it is given back.</summary>
    private bool TakeKept(AcquireOperation acquire)
    {
        if (FindKept(acquire) is { } kept)
        {
            _unused.Remove(kept);
            kept.Arrival = acquire.Arrival;
            callers.Complete(acquire, new Completion.Acquired(kept));
            return true;
        }
        // Nobody else may go before this one meanwhile.
        foreach (LocalQueue queue in acquire.Queues)
            queue.Acquires.Add(acquire);
        foreach (LocalQueue queue in acquire.Queues)
        {
            if (queue.Holdings is [{ Unused: not null } other])
                GiveBack(other);
        }
        return false;
    }

    /// <summary>Of a session in doubt it may be somebody else's by now: the cluster is asked.</summary>
    private Holding? FindKept(AcquireOperation acquire) =>
        acquire.Queues is [{ Holdings: [{ Unused: not null } kept] }] && kept.Request.CanServe(acquire.Request) && !IsInDoubt(kept.Session)
            ? kept
            : null;

    /// <summary>
    /// What nobody uses here may be what a quota, or the session, has no room for: it is given back, and for a while fewer are kept.
    /// </summary>
    /// <returns>Whether there was any since the acquire was sent: then it is worth another try.</returns>
    private bool MakeRoomFor(AcquireOperation acquire, CommandResult result)
    {
        if ((result.Quota is not { Kind: QuotaKind.Holdings } && result.Error != ErrorCode.TooManyHoldings) || acquire is not { Caller: not null, Cancel: null })
            return false;
        foreach (Holding unused in _unused.MakeRoom())
            GiveBack(unused);
        return acquire.LastSent.Monotonic <= _unused.RoomMadeAt;
    }

    /// <summary>Of a session that is to end when it has nothing left.</summary>
    private void GiveBackKept(Session session)
    {
        foreach (Holding holding in session.Holdings.Where(holding => holding.Unused is not null).ToArray())
            GiveBack(holding);
    }

    /// <summary>Another session takes over from the present one.</summary>
    public void DrainCurrent()
    {
        Session full = sessions.Current!;
        sessions.DrainCurrent();
        GiveBackKept(full);
    }
}
