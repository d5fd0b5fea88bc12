using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Cancels of waits (rule 16): repeated until answered, and the name stays taken until then. What a cancel finds to have
/// been granted is handed out or given back, never forgotten.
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
        acquire.Cancel = new CancelOperation(acquire, releaseIfGranted) { Id = open.NewId() };
        open.Add(acquire.Cancel, acquire.Session!);
        open.Arm(acquire);
    }

    public void OnCancelAnswer(CancelOperation cancel, CommandResult result)
    {
        AcquireOperation acquire = cancel.Acquire;
        // An upgrade that was granted and is taken back leaves the shared holding, with the upgrade's token. Nobody else held it then.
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
            // Neither wait nor holding, yet the acquire has no answer: it has still to reach the log, and would then
            // wait or hold for nobody. So it is sent first, and cancelled after.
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
        // The grant was seen, but the cancel did not find it: below feature level 9 another's release may have taken its name. An
        // upgrade's holder gives back what it has by itself.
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
