using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>An acquire waits behind others of this client first, and then in the log (rule 16).</summary>
internal sealed partial class Holdings
{
    public void BeginAcquire(AcquireOperation acquire)
    {
        // Passed on from another group's machine, its wait goes on.
        if (acquire.IsBounded && acquire.WaitEnd == TimeSpan.MaxValue)
        {
            acquire.WaitEnd = clock.Monotonic + acquire.Wait;
            acquire.GiveUpAt = UnsentEnd(acquire);
        }
        if (!acquire.IsTry)
            acquire.IsLongAt = clock.Monotonic + options.LongWait;
        if (acquire.Upgrades is { } shared && RefusalOfUpgrade(shared) is { } refused)
        {
            callers.Complete(acquire, new Completion.Refused(refused, HoldingText.Of(refused, HoldingKind.Lock, isShared: true)));
            return;
        }
        acquire.Queues = acquire.Upgrades?.Queues ?? _queues.Of(acquire.Request);
        (acquire.Arrival, acquire.ArrivedAt) = (_queues.NextArrival(), clock.Monotonic);
        if (acquire.IsTrying)
        {
            BeginTry(acquire);
            return;
        }
        if (acquire.Request.Names.Count > 1)
            ScheduleYield(acquire);
        if (_queues.CanGo(acquire))
        {
            PassOn(acquire);
        }
        else if (IsOwnDeadlock(acquire))
        {
            callers.Complete(acquire, new Completion.Refused(ErrorCode.DeadlockDetected, "This client holds it already, and would wait for itself."));
            Serve(acquire.Queues);
        }
        else
        {
            _queues.LookForWaiters(acquire.Queues);
            _queues.Enter(acquire);
        }
    }

    private static ErrorCode? RefusalOfUpgrade(Holding holding) =>
        holding.Node is null ? ErrorCode.LockNotHeld
        : !holding.IsShared ? ErrorCode.LockAlreadyHeld
        : holding.Queues[0].IsUpgradeWanted ? ErrorCode.UpgradeInProgress
        : null;

    /// <summary>Nobody of this client is in the way: on to the cluster.</summary>
    private void PassOn(AcquireOperation acquire)
    {
        _queues.TakeSlot(acquire);
        if (TakeKept(acquire))
        {
            _queues.ReleaseSlot(acquire);
            return;
        }
        if (acquire.Upgrades is not { } shared)
        {
            open.Enqueue(acquire);
            return;
        }
        AwaitDowngrade(shared);
        // In no other session than that of what it upgrades.
        open.Assign(acquire, shared.Session);
        SetWaitLimits(acquire);
        open.Add(acquire);
    }

    private void Serve(IReadOnlyList<LocalQueue> queues)
    {
        foreach (LocalQueue queue in queues)
            Serve(queue);
    }

    /// <summary>An occupant is gone, or has changed: the next in the queue go to the cluster.</summary>
    private void Serve(LocalQueue queue)
    {
        while (_queues.TakeNext(queue) is { } next)
        {
            // Only now does it depend on the cluster.
            next.GiveUpAt = UnsentEnd(next);
            PassOn(next);
        }
        ServeTries(queue);
        _queues.RemoveIfIdle(queue);
    }

    private void OnLooked(LocalQueue queue, bool isAwaited)
    {
        queue.IsLookedAt = false;
        // The queue of now may be another one.
        if (queue.IsIdle)
            return;
        queue.IsAwaited &= isAwaited;
        if (!queue.IsAwaited)
            Serve(queue);
        else if (queue.Waiting.Count > 0)
            _queues.LookForWaiters([queue]);
    }

    /// <summary>It waits no more among this client's own; who stood behind it may be served.</summary>
    private void StopLocalWait(AcquireOperation acquire)
    {
        _queues.Leave(acquire);
        Serve(acquire.Queues);
        UpdateQuorumCheck();
    }

    /// <summary>
    /// Ends a wait that expired in the client with a try, which distinguishes a held lock from an outage.
    /// </summary>
    private void EndLocalWait(AcquireOperation acquire)
    {
        _queues.Leave(acquire);
        (acquire.IsTrying, acquire.IsLongAt, acquire.YieldAt) = (true, TimeSpan.MaxValue, TimeSpan.MaxValue);
        acquire.GiveUpAt = UnsentEnd(acquire);
        BeginTry(acquire);
        Serve(acquire.Queues);
    }

    /// <summary>It occupies nothing any more.</summary>
    public void LeaveQueues(AcquireOperation acquire)
    {
        foreach (LocalQueue queue in acquire.Queues)
            queue.Leave(acquire);
        _queues.ReleaseSlot(acquire);
        if (acquire is { ReturnsToQueue: true, Caller: not null })
            Requeue(acquire);
        while (_queues.TakeNextForSlot() is { } next)
            Serve(next.Queues);
        Serve(acquire.Queues);
    }

    public void SetWaitLimits(AcquireOperation acquire)
    {
        bool isWaiting = acquire.Frame!.Command.AcquireLock.WaitUs > 0;
        acquire.CancelAt = isWaiting ? acquire.WaitEnd + options.WaitGrace : TimeSpan.MaxValue;
        // Once sent, an unbounded wait lasts as long as its session.
        TimeSpan end = acquire.WaitEnd > clock.Monotonic ? acquire.WaitEnd : clock.Monotonic;
        // So does a run: given up too early, one that was granted would be lost without having begun.
        acquire.GiveUpAt = acquire is { IsBounded: true, Request.Run: null } ? end + options.LastAnswerMax : TimeSpan.MaxValue;
    }

    /// <summary>When an acquire that doesn't get to the cluster is given up: as any request, and not long after its wait would be over.</summary>
    private TimeSpan UnsentEnd(AcquireOperation acquire)
    {
        TimeSpan usual = clock.Monotonic + options.RequestTimeout;
        return acquire.IsBounded ? Earlier(usual, Later(acquire.WaitEnd, clock.Monotonic + options.LastAnswerMax)) : usual;
    }

    /// <returns>Whether nothing else is to be looked at.</returns>
    public bool OnAcquireDue(AcquireOperation acquire)
    {
        if (clock.Monotonic >= acquire.IsLongAt)
        {
            acquire.IsLongAt = TimeSpan.MaxValue;
            open.Arm(acquire);
            TellOfLongWait(acquire);
        }
        if (clock.Monotonic >= acquire.YieldAt)
            Yield(acquire);
        if (acquire is { IsInLocalQueue: true, IsTrying: false })
        {
            if (clock.Monotonic >= acquire.WaitEnd)
                EndLocalWait(acquire);
            return true;
        }
        // The silo should have ended the wait: a caller is told "not acquired" only on the log's word.
        if (acquire.Session is not null && acquire.Cancel is null && clock.Monotonic >= acquire.CancelAt)
            BeginCancel(acquire, releaseIfGranted: false);
        return false;
    }

    private void OnAcquireAnswer(AcquireOperation acquire, CommandAnswer answer, CommandResult result)
    {
        if (result is { Error: ErrorCode.Ok, Outcome: Outcome.Granted })
        {
            OnGranted(acquire, result);
            return;
        }
        if (result.Error == ErrorCode.RequestIdStale && acquire.IsDetached)
        {
            if (acquire.Cancel is null)
                BeginCancel(acquire, releaseIfGranted: acquire.Caller is null);
            return;
        }
        // Refused before it was logged, by a leader that has not applied the upgrade, or whose program is an earlier one. An earlier
        // sending may wait in the log, or have been granted.
        if (result.Error is ErrorCode.MemberNotUpgraded or ErrorCode.InvalidRequest && acquire.Sends > 1)
        {
            callers.Complete(acquire, new Completion.Refused(result.Error, answer.Message));
            Withdraw(acquire);
            return;
        }
        if (acquire.Cancel is null && CanWait(acquire) && IsOverLimit(acquire, result))
        {
            WaitForCapacity(acquire, result.Error);
            return;
        }
        bool isEnd = result.Outcome == Outcome.NotAcquired || result.Error == ErrorCode.LockNotAcquired || IsOverLimit(acquire, result);
        if (acquire.IsProbe && CanWait(acquire) && (isEnd || result.Error == ErrorCode.GrantsHeldBack))
        {
            ResolveAndRequeue(acquire);
            return;
        }
        bool isRepeatable = result.Outcome == Outcome.Cancelled
            || (result.Error == ErrorCode.LockAlreadyHeld && acquire.Upgrades is null);
        if (acquire.Cancel is not null && (isEnd || isRepeatable))
        {
            EndCanceled(acquire);
            return;
        }
        // Cancelled by nobody here, or overtaken by this client's own release: asked for anew, as long as it may wait.
        bool isAskedAnew = !isEnd && isRepeatable && acquire is { Caller: not null, Cancel: null }
            && (CanWait(acquire) || MetAnotherTry(acquire, result));
        if (isAskedAnew || MakeRoomFor(acquire, result))
        {
            AskAnew(acquire);
            return;
        }
        if (result.Error == ErrorCode.TooManyHoldings && acquire is { Caller: not null, Cancel: null, Upgrades: null } && !options.IsSingleSession)
        {
            LeaveFullSession(acquire);
            return;
        }
        if (result.Error == ErrorCode.LockNotHeld && acquire.Upgrades is { Node: not null } gone)
            Lose(gone, "The cluster has ended it.", isOverInLog: true);
        callers.Complete(acquire, isEnd || isRepeatable
            ? new Completion.NotAcquired()
            : new Completion.Refused(result.Error, answer.Message, result.Quota));
        Resolve(acquire);
    }

    public void AskAnew(AcquireOperation acquire)
    {
        open.Reissue(acquire);
        SetWaitLimits(acquire);
        open.Arm(acquire);
    }

    /// <summary>What it holds it goes on holding; there is room in the next one.</summary>
    private void LeaveFullSession(AcquireOperation acquire)
    {
        // To enter it once more would have taken no room.
        if (acquire.Joins is { Node: not null } gone)
            Lose(gone, "The cluster has ended it.", isOverInLog: true);
        if (acquire.Session == sessions.Current)
            DrainCurrent();
        AcquireInNextSession(acquire);
    }

    private void AcquireInNextSession(AcquireOperation acquire)
    {
        acquire.CancelAt = TimeSpan.MaxValue;
        acquire.GiveUpAt = UnsentEnd(acquire);
        open.SendInNextSession(acquire);
    }

    public void Resolve(AcquireOperation acquire)
    {
        acquire.IsResolved = true;
        open.Close(acquire);
        // While its cancel is open the name stays taken: that cancel must not meet the next acquire.
        if (acquire.Cancel is null)
            LeaveQueues(acquire);
    }

    public void EndWithSession(AcquireOperation acquire)
    {
        bool isOver = acquire.Caller is null || (!acquire.IsTry && clock.Monotonic >= acquire.WaitEnd);
        if (acquire.Upgrades is not null)
        {
            callers.Complete(acquire, new Completion.Refused(ErrorCode.SessionNotFound, Session.LossText));
            Resolve(acquire);
            return;
        }
        if (isOver)
        {
            // Whatever the log does with it now ends with the session.
            callers.Complete(acquire, new Completion.NotAcquired());
            Resolve(acquire);
            return;
        }
        AcquireInNextSession(acquire);
    }
}
