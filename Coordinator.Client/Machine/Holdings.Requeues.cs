using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Returns acquires from the server to the client's queues, because a limit was reached or because other callers have
/// to pass. Invariant: an acquire returns only after its request and its cancellation have both ended in the log (rule
/// 16).
/// </summary>
internal sealed partial class Holdings
{
    private bool CanWait(AcquireOperation acquire) => acquire.Caller is not null && acquire.WaitEnd > clock.Monotonic;

    /// <summary>
    /// Returns whether the server rejected the acquire because of a limit that other callers will free.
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
        // Only other clients use up the limit, so no local event shows when the server has room again.
        AskAnew(acquire);
    }

    /// <summary>
    /// Ends an acquire whose wait the log has canceled. The caller continues to wait if the client canceled it to
    /// yield.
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
        // The caller's deadline also applies while the cancellation is open.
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
    /// Lets other callers pass a request for several locks (rule 20). An acquire without a wait slot probes again,
    /// because the acquires in the slots may wait for its caller.
    /// </summary>
    private void Yield(AcquireOperation acquire)
    {
        bool isSeveral = acquire.Request.Names.Count > 1;
        (acquire.YieldedAt, acquire.YieldAt) = (clock.Monotonic, TimeSpan.MaxValue);
        if (isSeveral)
            ScheduleYield(acquire);
        open.Arm(acquire);
        if (acquire.IsInLocalQueue)
        {
            _queues.StopWaitingForSlot(acquire);
            Serve(acquire.Queues);
        }
        // A session waits for a lock only once, so the request has to leave the server before another caller can pass.
        else if (isSeveral && link.IsReady && acquire is { Session: not null, Cancel: null, HasWaitSlot: true } && BlocksLocalWaiter(acquire))
        {
            BeginCancel(acquire, releaseIfGranted: false);
        }
    }

    // A waiter that needs all of the same locks gains nothing by passing.
    private static bool BlocksLocalWaiter(AcquireOperation acquire) =>
        acquire.Queues.SelectMany(queue => queue.Waiting).Any(waiter => !acquire.Queues.All(waiter.Queues.Contains));
}
