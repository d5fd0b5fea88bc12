using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Moves acquire requests from the server back to the client-side queues, either because a limit was reached or to let
/// other callers pass. Invariant: a request moves back only after the replicated log has recorded the end of both the
/// request and its cancellation (safety rule 16).
/// </summary>
internal sealed partial class Holdings
{
    private bool CanWait(AcquireOperation acquire) => acquire.Caller is not null && acquire.WaitEnd > clock.Monotonic;

    /// <summary>
    /// Returns whether the server rejected the request because of a limit on waiters or reentries, which will have room
    /// again when other callers finish.
    /// </summary>
    private static bool IsOverLimit(AcquireOperation acquire, CommandResult result) =>
        result.Error == ErrorCode.TooManyWaiters || (result.Error == ErrorCode.TooManyReentries && !acquire.Request.MayHoldAlready);

    private void WaitForCapacity(AcquireOperation acquire, ErrorCode error)
    {
        if ((acquire.Request.IsCounted || error == ErrorCode.TooManyReentries) && acquire.Queues is [{ OccupantCount: > 1 } queue])
        {
            queue.ReduceCapacity();
            ResolveAndRequeue(acquire);
            return;
        }
        // Retry at the server. Only other clients are using up the limit, so no event in this client shows when there
        // is room again.
        Reacquire(acquire);
    }

    /// <summary>
    /// Handles an acquire request whose cancellation the cluster has confirmed. If the client canceled it only to let
    /// other callers pass, the request returns to the client-side queue. Otherwise, it completes as not acquired.
    /// </summary>
    private void EndCanceled(AcquireOperation acquire)
    {
        if (acquire.Request.Names.Count > 1 && CanWait(acquire))
        {
            ResolveAndRequeue(acquire);
            return;
        }
        callers.Complete(acquire, new Completion.NotAcquired());
        Resolve(acquire);
    }

    private void ResolveAndRequeue(AcquireOperation acquire)
    {
        acquire.ReturnsToQueue = true;
        Resolve(acquire);
        // Keep the request's timer running, because the caller's timeout also applies while the cancel request is
        // pending.
        if (acquire.Cancel is not null)
            open.Arm(acquire);
    }

    private void Requeue(AcquireOperation acquire)
    {
        open.Reset(acquire);
        (acquire.IsResolved, acquire.ReturnsToQueue, acquire.CancelAt) = (false, false, TimeSpan.MaxValue);
        if (acquire.IsProbe)
        {
            _queues.WaitForSlot(acquire);
            ScheduleYield(acquire);
        }
        if (acquire is { IsProbe: false, Request.Names.Count: > 1 })
            _queues.EnterAfterYield(acquire);
        else
            _queues.Enter(acquire);
        _queues.LookForWaiters(acquire.Queues);
    }

    private void ScheduleYield(AcquireOperation acquire) => acquire.YieldAt = TimeSpan.FromMicroseconds(
        ReservationRules.NextYieldUs(acquire.ArrivedAt.Ticks / TimeSpan.TicksPerMicrosecond, clock.Monotonic.Ticks / TimeSpan.TicksPerMicrosecond));

    /// <summary>
    /// Periodically lets other callers pass a request for several locks (safety rule 20). This method also retries a
    /// request that could not wait at the server because the client's limit on waiting requests was reached. The
    /// requests that are waiting there might be blocked by this request's caller.
    /// </summary>
    private void Yield(AcquireOperation acquire)
    {
        bool isSeveral = acquire.Request.Names.Count > 1;
        (acquire.YieldedAt, acquire.YieldAt) = (clock.Monotonic, TimeSpan.MaxValue);
        if (isSeveral)
            ScheduleYield(acquire);
        open.Arm(acquire);
        if (acquire.SlotPlace is not null)
        {
            _queues.StopWaitingForSlot(acquire);
            Serve(acquire.Queues);
        }
        else if (acquire.IsInLocalQueue)
        {
            // Reevaluating a queue can examine all of its waiters, so do it only for queues in which this request is
            // first. A request for several locks that is not first can be passed at any time anyway.
            Serve([.. acquire.Queues.Where(queue => queue.Waiting.First?.Value == acquire)]);
        }
        // A session can have only one waiting request per lock. This request must therefore be canceled at the server
        // before another caller of this client can pass it.
        else if (isSeveral && link.IsReady && acquire is { Session: not null, Cancel: null, HasWaitSlot: true } && BlocksLocalWaiter(acquire))
        {
            BeginCancel(acquire, releaseIfGranted: false);
        }
    }

    // Ignore local waiters that need all of this request's locks, because they gain nothing by passing it.
    private static bool BlocksLocalWaiter(AcquireOperation acquire) =>
        acquire.Queues.SelectMany(queue => queue.Waiting).Any(waiter => !acquire.Queues.All(waiter.Queues.Contains));
}
