using Coordinator.Contracts;
using static Coordinator.Client.Machine.MachineClock;

namespace Coordinator.Client.Machine;

/// <summary>Handles acquires, which wait first in the client's local queues and then in the log (rule 16).</summary>
internal sealed partial class Holdings
{
    public void BeginAcquire(AcquireOperation acquire)
    {
        // An acquire that another group's machine forwarded keeps its original deadline.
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
            callers.Complete(acquire, new Completion.Refused(ErrorCode.DeadlockDetected, "This client already holds the lock, so the acquire would wait for itself."));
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

    /// <summary>
    /// Sends an acquire to the cluster, or serves it from a cached lock, after no other caller of this client blocks
    /// it.
    /// </summary>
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
        // An upgrade must run in the session that holds the shared lock.
        open.Assign(acquire, shared.Session);
        SetWaitLimits(acquire);
        open.Add(acquire);
    }

    private void Serve(IReadOnlyList<LocalQueue> queues)
    {
        foreach (LocalQueue queue in queues)
            Serve(queue);
    }

    /// <summary>Sends the next waiters of a local queue to the cluster after an occupant has left or changed.</summary>
    private void Serve(LocalQueue queue)
    {
        while (_queues.TakeNext(queue) is { } next)
        {
            // The request timeout starts now, because only now does the acquire depend on the cluster.
            next.GiveUpAt = UnsentEnd(next);
            PassOn(next);
        }
        ServeTries(queue);
        _queues.RemoveIfIdle(queue);
    }

    private void OnLooked(LocalQueue queue, bool isAwaited)
    {
        queue.IsLookedAt = false;
        // An idle queue might have been replaced by a new queue for the same name.
        if (queue.IsIdle)
            return;
        queue.IsAwaited &= isAwaited;
        if (!queue.IsAwaited)
            Serve(queue);
        else if (queue.Waiting.Count > 0)
            _queues.LookForWaiters([queue]);
    }

    /// <summary>Removes an acquire from the local queues and serves the waiters behind it.</summary>
    private void StopLocalWait(AcquireOperation acquire)
    {
        bool wasBlocking = !_queues.CanBePassed(acquire);
        _queues.Leave(acquire);
        ServeAfterWaiter(acquire, wasBlocking);
        UpdateQuorumCheck();
    }

    /// <summary>
    /// Ends a wait that expired in the client with a try, which distinguishes a held lock from an outage.
    /// </summary>
    private void EndLocalWait(AcquireOperation acquire)
    {
        bool wasBlocking = !_queues.CanBePassed(acquire);
        _queues.Leave(acquire);
        (acquire.IsTrying, acquire.IsLongAt, acquire.YieldAt) = (true, TimeSpan.MaxValue, TimeSpan.MaxValue);
        acquire.GiveUpAt = UnsentEnd(acquire);
        BeginTry(acquire);
        ServeAfterWaiter(acquire, wasBlocking);
    }

    // Serving a queue can examine all of its waiters, which is needless if they were free to pass the one that left.
    private void ServeAfterWaiter(AcquireOperation waiter, bool wasBlocking)
    {
        foreach (LocalQueue queue in waiter.Queues)
        {
            if (wasBlocking)
                Serve(queue);
            else
                _queues.RemoveIfIdle(queue);
        }
    }

    /// <summary>Removes an acquire as an occupant of its local queues and releases its wait slot.</summary>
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
        // The same applies to a job run. If the client gave up too early, a granted run would be lost before it
        // started.
        acquire.GiveUpAt = acquire is { IsBounded: true, Request.Run: null } ? end + options.LastAnswerMax : TimeSpan.MaxValue;
    }

    /// <summary>
    /// Returns the deadline for an acquire that cannot reach the cluster. This is the request timeout, but no later
    /// than shortly after the end of its wait.
    /// </summary>
    private TimeSpan UnsentEnd(AcquireOperation acquire)
    {
        TimeSpan usual = clock.Monotonic + options.RequestTimeout;
        return acquire.IsBounded ? Earlier(usual, Later(acquire.WaitEnd, clock.Monotonic + options.LastAnswerMax)) : usual;
    }

    /// <summary>Handles the timers of an acquire that are due.</summary>
    /// <returns><see langword="true"/> if the acquire needs no further timeout handling.</returns>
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
        // The server should have ended the wait by now. Cancel it in the log, because only the log can confirm "not
        // acquired".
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
        // A leader that runs an older version or has not applied the upgrade rejected the request before logging it. An
        // earlier copy might be waiting in the log or might have been granted.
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
        // If the wait was canceled by something other than this client, or overtook this client's own release, acquire
        // again while time remains.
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
            Lose(gone, "The cluster ended the grant.", isOverInLog: true);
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

    /// <summary>
    /// Moves an acquire from a full session to the next session. The full session keeps its existing grants.
    /// </summary>
    private void LeaveFullSession(AcquireOperation acquire)
    {
        // A reentry needs no capacity, so the grant that this acquire meant to reenter has ended.
        if (acquire.Joins is { Node: not null } gone)
            Lose(gone, "The cluster ended the grant.", isOverInLog: true);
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
        // The name stays occupied while the cancel is open, so that the cancel cannot affect the next acquire.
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
            // Any grant that the log still makes ends with the session.
            callers.Complete(acquire, new Completion.NotAcquired());
            Resolve(acquire);
            return;
        }
        AcquireInNextSession(acquire);
    }
}
