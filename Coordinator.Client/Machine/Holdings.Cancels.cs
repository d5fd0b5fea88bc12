using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Cancels waits (rule 16). A cancel is retried until it is confirmed, and the name stays occupied until then. A grant
/// that a cancel discovers is always either returned to the caller or released.
/// </summary>
internal sealed partial class Holdings
{
    public void Withdraw(AcquireOperation acquire)
    {
        if (acquire.IsInLocalQueue)
        {
            StopLocalWait(acquire);
        }
        else if (acquire.Unmeasured is { Node: not null } holding)
        {
            acquire.Unmeasured = null;
            holding.Unmeasured = null;
            GiveBack(holding);
        }
        else if (acquire.Session is null)
        {
            open.Close(acquire);
            if (!acquire.IsResolved)
                LeaveQueues(acquire);
        }
        else if (acquire.Cancel is null)
        {
            BeginCancel(acquire, releaseIfGranted: true);
        }
    }

    private void BeginCancel(AcquireOperation acquire, bool releaseIfGranted)
    {
        // Below feature level 9, a cancel that releases also ends the holds of the tries that joined this acquire. The
        // client therefore receives such a grant and then releases only its own hold.
        bool isJoined = acquire is { Joins: null, Upgrades: null, Request.IsCounted: false, Queues: [{ OccupantCount: > 1 }] };
        acquire.Cancel = new CancelOperation(acquire, releaseIfGranted && !isJoined) { Id = open.NewId() };
        open.Add(acquire.Cancel, acquire.Session!);
        open.Arm(acquire);
    }

    public void OnCancelAnswer(CancelOperation cancel, CommandResult result)
    {
        AcquireOperation acquire = cancel.Acquire;
        // Undoing a granted upgrade leaves the shared lock with the upgrade's token. No other session held the lock at
        // that point.
        if (result is { Outcome: Outcome.Cancelled, Token: not 0 } && acquire.Upgrades is { } shared)
            shared.Grant = new Grant(result.Token, [result.Token]);
        bool hasOutcome = result.Error == ErrorCode.Ok && result.Outcome != Outcome.None;
        bool isGrant = hasOutcome && result.Outcome == Outcome.Granted && !cancel.ReleaseIfGranted;
        if (acquire.IsResolved)
        {
            // For a detached acquire, the cluster does not store that an earlier copy of this cancel released the grant.
            EndUnclaimed(cancel, isFound: hasOutcome || (acquire.IsDetached && result.Error == ErrorCode.NotWaiting));
            return;
        }
        bool isOver = hasOutcome || (acquire.IsDetached && result.Error == ErrorCode.NotWaiting);
        if (!isOver)
        {
            // The log has neither a wait nor a grant, but the acquire has no response. It could still reach the log and
            // then wait or hold without a caller. Send it first, and cancel it afterward.
            if (!acquire.IsOnWire && result.Error is ErrorCode.Ok or ErrorCode.NotWaiting)
                open.Send(acquire);
            open.Reissue(cancel);
            return;
        }
        if (isGrant)
        {
            OnGranted(acquire, result);
        }
        else if (acquire is { IsDetached: true, Caller: not null, Request.Names.Count: 1 } && acquire.WaitEnd > clock.Monotonic)
        {
            // The caller still waits, so the client acquires again. A repeat that is in transit has to be rejected first.
            open.Close(cancel);
            acquire.Cancel = null;
            if (!acquire.IsOnWire)
                AskAnew(acquire);
            return;
        }
        else
        {
            EndCanceled(acquire);
        }
        open.Close(cancel);
        FinishCancel(cancel);
    }

    private void EndUnclaimed(CancelOperation cancel, bool isFound)
    {
        AcquireOperation acquire = cancel.Acquire;
        Session session = cancel.Session!;
        open.Close(cancel);
        // The client saw the grant, but the cancel did not find it. Below feature level 9, another reader's release can
        // remove its request ID. The holder of an upgraded lock releases that lock itself.
        if (acquire.Unclaimed is { } grant && !isFound && acquire.Upgrades is null)
        {
            Holding holding = new(session, acquire.Request, []) { RequestId = acquire.Slot!.RequestId };
            holding.Take(grant);
            holding.Node = session.Holdings.AddLast(holding);
            GiveBack(holding);
        }
        FinishCancel(cancel);
    }

    public void FinishCancel(CancelOperation cancel)
    {
        cancel.Acquire.Cancel = null;
        if (cancel.Acquire is { IsResolved: true, Slot: { } slot })
            slot.IsClosed = true;
        if (cancel.Acquire.IsResolved)
            LeaveQueues(cancel.Acquire);
    }
}
