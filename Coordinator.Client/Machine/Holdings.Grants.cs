using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>A grant is handed out once it is certain that, and until when, it is held.</summary>
internal sealed partial class Holdings
{
    /// <summary>
    /// Whether a grant must not be handed out yet, since its session may be over: it is asked for again, which gives the same
    /// answer, until that is known.
    /// </summary>
    public bool IsInDoubt(CommandOperation command) =>
        command is AcquireOperation { Caller: not null } or CancelOperation { Acquire.Caller: not null }
        && IsInDoubt(command.Session!);

    public bool IsInDoubt(Session session) => session.IsAlive && session.Lifetime!.IsInDoubt(clock.Now);

    private void OnGranted(AcquireOperation acquire, CommandResult result)
    {
        if (acquire is { Caller: null, Cancel.ReleaseIfGranted: true })
        {
            acquire.Unclaimed = result;
            Resolve(acquire);
        }
        else if (acquire.Upgrades is { } shared)
        {
            GrantUpgrade(acquire, shared, result);
        }
        else
        {
            Grant(acquire, result);
        }
    }

    /// <summary>Hands the holding out, or gives it straight back if nobody waits for it any more.</summary>
    private void Grant(AcquireOperation acquire, CommandResult result)
    {
        Holding holding = Hold(acquire, result);
        if (WouldOvertake(acquire, result))
        {
            StandBack(acquire, holding);
            return;
        }
        bool isWanted = acquire.Caller is not null;
        if (isWanted && !IsMeasured(acquire, holding, result))
        {
            acquire.Unmeasured = holding;
            holding.Unmeasured = acquire;
            holding.IsEndUnknown = true;
            Measure(holding);
        }
        else
        {
            HandOut(holding, acquire);
        }

        Resolve(acquire);
        if (isWanted)
            Compare(holding);
        else
            GiveBack(holding);
    }

    /// <summary>
    /// Returns whether a reader entered the session's lock while another client waits for it. The client learns of that
    /// waiter only from this response. Readers that arrived before the session was granted the lock stay.
    /// </summary>
    private static bool WouldOvertake(AcquireOperation acquire, CommandResult result) =>
        result.Awaited && acquire is { Caller: not null, Request: { IsShared: true, MayHoldAlready: false }, Queues: [var queue] }
        && acquire.Arrival > queue.LastArrivalBeforeGrant;

    private void StandBack(AcquireOperation acquire, Holding holding)
    {
        if (acquire.Cancel is null && CanWait(acquire))
        {
            ResolveAndRequeue(acquire);
        }
        else
        {
            callers.Complete(acquire, new Completion.NotAcquired());
            Resolve(acquire);
        }
        GiveBack(holding);
    }

    private void HandOut(Holding holding, AcquireOperation acquire)
    {
        holding.IsHandedOut |= acquire.Caller is not null;
        callers.Complete(acquire, new Completion.Acquired(holding));
    }

    private Holding Hold(AcquireOperation acquire, CommandResult result)
    {
        Session session = acquire.Session!;
        // Permits that are held keep out nobody of this client.
        IReadOnlyList<LocalQueue> occupied = acquire.Request.IsCounted ? [] : acquire.Queues;
        Holding holding = new(session, acquire.Request, occupied) { RequestId = acquire.Slot!.RequestId, Arrival = acquire.Arrival };
        holding.Take(result);
        holding.Node = session.Holdings.AddLast(holding);
        foreach (LocalQueue queue in occupied)
        {
            queue.Acquires.Remove(acquire);
            queue.Holdings.Add(holding);
            queue.IsAwaited = result.Awaited;
            if (result.Holds == 0)
                queue.LastArrivalBeforeGrant = _queues.LastArrival;
        }
        foreach (LocalQueue queue in acquire.Queues)
            queue.GrowCapacity();
        Observe(session);
        return holding;
    }

    /// <summary>The holding is exclusive now, with a token of its own.</summary>
    private void GrantUpgrade(AcquireOperation acquire, Holding holding, CommandResult result)
    {
        bool isWanted = acquire.Caller is not null;
        if (holding.Node is null)
        {
            // Released meanwhile: that release, sent after the upgrade, ends what became of it.
            callers.Complete(acquire, new Completion.Refused(ErrorCode.LockNotHeld, HoldingText.Of(ErrorCode.LockNotHeld, HoldingKind.Lock, isShared: true)));
            Resolve(acquire);
            return;
        }
        holding.Take(result);
        holding.IsShared = false;
        ClientInstant sent = acquire.FirstSent!.Value;
        _deadlines.Replace(holding, sent);
        if (_deadlines.IsLate(sent, holding.Request.MaxHold))
            Measure(holding);
        callers.Complete(acquire, new Completion.Acquired(holding));
        Resolve(acquire);
        if (isWanted)
            Compare(holding);
        else
            BeginOperation(new HoldingOperation(holding, new Command { DowngradeLock = holding.ToDowngradeLock() }) { Id = open.NewId() });
    }

    /// <summary>Whether it is known until when the holding lasts; if it can be known, it is so after this.</summary>
    private bool IsMeasured(AcquireOperation acquire, Holding holding, CommandResult result)
    {
        Holding? joined = acquire.Joins is { } known && known.Token == holding.Token ? known : null;
        bool isEntered = joined is not null || result.Holds > 0;
        // A session holds a lock once: granted anew, what was held before is over.
        if (joined is null && acquire.Joins is { Node: not null } gone)
            Lose(gone, "The cluster has ended it.", isOverInLog: true);
        TimeSpan maxHold = acquire.Request.MaxHold;
        ClientInstant sent = acquire.FirstSent!.Value;
        if (isEntered && !result.OwnEnd)
        {
            // Below feature level 10 the maximum is that of the first entering.
            if (maxHold > TimeSpan.Zero)
                _deadlines.GiveBackAfter(holding, maxHold);
            _deadlines.Set(holding, joined?.Lifetime);
            // What this client has released since may be over, as may the whole of it: then nobody here knows its end.
            return joined is { Node: not null, IsEndUnknown: false };
        }
        // An entering was granted at once.
        if (!isEntered && _deadlines.IsLate(sent, maxHold))
        {
            if (!_deadlines.IsHalfLeft(sent, maxHold))
                return false;
            // The caller starts now, and the measurement extends the deadline.
            Measure(holding);
        }
        _deadlines.Set(holding, sent, maxHold);
        return true;
    }

    /// <summary>
    /// After a long wait the grant's moment is not known, and after a jump of the wall clock not how much has passed. So an entry
    /// is put into the log, which changes nothing, and then the holder's remaining time is read: of what remains after that entry,
    /// at least that much remains after the entry was first sent.
    /// </summary>
    private void Measure(Holding holding)
    {
        holding.MeasuredAt = clock.Monotonic;
        MarkOperation mark = new(holding) { Id = open.NewId() };
        open.Add(mark, holding.Session);
    }

    private void OnMarked(MarkOperation mark, CommandResult result)
    {
        Holding holding = mark.Holding;
        open.Close(mark);
        if (holding.Node is null)
            return;
        if (holding.Unmeasured is not null && result is not { Error: ErrorCode.Ok, Outcome: Outcome.Granted })
        {
            Lose(holding, "It was over before it was handed out.", isOverInLog: true);
            return;
        }
        ResourceKey key = holding.Request.KeyOf(0);
        GetLock left = new() { Kind = key.Kind, Name = key.Name, SessionId = holding.Session.Id, AcquireRequestId = holding.RequestId };
        QueryOperation query = new(new Query { GetLock = left })
        {
            Id = open.NewId(),
            Measures = mark,
        };
        open.Add(query);
    }

    private void OnMeasured(MarkOperation mark, QueryAnswer answer)
    {
        Holding holding = mark.Holding;
        if (holding.Node is null)
            return;
        long[] remaining =
        [
            .. answer.Locks.SelectMany(info => info.Holders)
                .Where(holder => holder.SessionId == holding.Session.Id && holder.Token == holding.Token)
                .Select(holder => holder.RemainingUs < 0 ? long.MaxValue : holder.RemainingUs),
        ];
        if (remaining.Length == 0)
        {
            Lose(
                holding, holding.Unmeasured is null ? "The cluster has ended it." : "It was over before it was handed out.",
                isOverInLog: true);
            return;
        }
        holding.IsEndUnknown = false;
        if (remaining.Min() != long.MaxValue)
            _deadlines.SetMeasured(holding, mark.FirstSent!.Value, TimeSpan.FromMicroseconds(Math.Max(1, remaining.Min())));
        if (holding.Unmeasured is not { } acquire)
        {
            effects.Add(new ClientEffect.HoldingExtended(holding, holding.Lifetime!));
            return;
        }
        acquire.Unmeasured = null;
        holding.Unmeasured = null;
        HandOut(holding, acquire);
        Compare(holding);
    }

    /// <summary>A holding that is over before it was handed out: its caller gets it as it is, lost.</summary>
    private void EndUnmeasured(Holding holding)
    {
        if (holding.Unmeasured is not { } acquire)
            return;
        holding.Unmeasured = null;
        acquire.Unmeasured = null;
        holding.Lifetime = options.LifetimeFrom(clock.Now, TimeSpan.Zero);
        callers.Complete(acquire, new Completion.Acquired(holding));
    }
}
