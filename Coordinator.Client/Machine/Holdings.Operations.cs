using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Handles the operations that only a holder can perform, and the loss of a grant whose session is still alive.
/// </summary>
internal sealed partial class Holdings
{
    private const string MaximumPassed = "The maximum hold time has elapsed.";

    /// <summary>Starts a holder's operation on its grant, in the grant's session.</summary>
    public void BeginOperation(HoldingOperation operation)
    {
        if (operation.Holding.Node is null)
        {
            callers.Complete(operation, new Completion.Refused(ErrorCode.LockNotHeld, HoldingText.Of(ErrorCode.LockNotHeld, operation.Holding.Request.Kind)));
            return;
        }
        if (operation.IsDowngrade)
            BeginDowngrade(operation);
        else
            open.Add(operation, operation.Holding.Session);
    }

    private void BeginDowngrade(HoldingOperation downgrade)
    {
        Holding holding = downgrade.Holding;
        // There is nothing to downgrade, and the command could overtake an upgrade and undo it.
        if (holding.IsShared && (holding.Downgrade is null || holding.Queues[0].IsUpgrading))
        {
            CommandResult done = new() { Outcome = Outcome.Done, Token = holding.Token };
            callers.Complete(downgrade, new Completion.Answered(new CommandAnswer { Result = done }));
            return;
        }
        AwaitDowngrade(holding);
        holding.Downgrade = downgrade;
        // Readers can be granted before the response arrives, and the caller may stop waiting for it.
        holding.IsShared = true;
        // The cluster never requests the release of a shared lock, so the lock can no longer be cached.
        holding.IsKept = false;
        open.Add(downgrade, holding.Session);
    }

    /// <summary>
    /// Orders the next command on a grant after its open downgrade. The token alone cannot do that: re-entries share a
    /// token, and the cluster accepts the token from before an upgrade.
    /// </summary>
    private void AwaitDowngrade(Holding holding)
    {
        if (holding.Downgrade is { } downgrade && open.Contains(downgrade))
            open.AddBarrier(downgrade);
    }

    private void OnOperationAnswer(HoldingOperation operation, CommandAnswer answer)
    {
        Holding holding = operation.Holding;
        callers.Complete(operation, new Completion.Answered(answer));
        // The handle is already shared, so the downgrade is retried until the cluster applies it.
        if (operation.IsDowngrade && holding.Node is not null && !ErrorRules.MeansNotHeld(answer.Result.Error))
        {
            open.Reissue(operation);
            return;
        }
        open.Close(operation);
        if (holding.Downgrade == operation)
            holding.Downgrade = null;
        if (holding.Node is null)
            return;
        if (answer.Result.Error == ErrorCode.LockNotHeld)
            Lose(holding, "The cluster ended the grant.", isOverInLog: true);
        if (answer.Result.Error != ErrorCode.Ok)
            return;
        switch (operation.Kind)
        {
            case Command.OperationOneofCase.DowngradeLock:
                Serve(holding.Queues);
                break;
            // The caller requested this loss, so it is not logged.
            case Command.OperationOneofCase.HandOver:
                effects.Add(new ClientEffect.HoldingLost(holding, "The leadership was handed over."));
                Drop(holding);
                break;
        }
    }

    /// <summary>
    /// Resigns the leadership when the caller stops waiting for a handover, because the handover might have been
    /// applied.
    /// </summary>
    public void GiveUpHandOver(Operation operation)
    {
        if (operation is HoldingOperation { Sends: > 0, Kind: Command.OperationOneofCase.HandOver, Holding: { Node: not null } holding })
            Lose(holding, "The leadership may have been handed over.", isOverInLog: false);
    }

    public void LoseOverdue()
    {
        while (_deadlines.TakeDue() is { } holding)
        {
            if (holding.GiveBackAt <= clock.Monotonic)
            {
                Lose(holding, MaximumPassed, isOverInLog: false);
            }
            else if (holding.Lifetime is { } lifetime && lifetime.IsOver(clock.Now))
            {
                Lose(holding, lifetime.WhyOver(clock.Now, MaximumPassed), isOverInLog: false);
            }
            else
            {
                if (holding.MeasuredAt < holding.Lifetime?.JumpSeenAt)
                    Measure(holding);
                _deadlines.SetTimer(holding);
            }
        }
    }

    /// <summary>
    /// Notifies the holder that its grant is lost, and releases the grant unless the cluster has already ended it.
    /// </summary>
    public void Lose(Holding holding, string reason, bool isOverInLog)
    {
        effects.Add(new ClientEffect.HoldingLost(holding, reason));
        effects.Log(new ClientEvent.HoldingLost(holding.Name, holding.Token, reason));
        if (isOverInLog)
            Drop(holding);
        else
            GiveBack(holding);
    }
}
