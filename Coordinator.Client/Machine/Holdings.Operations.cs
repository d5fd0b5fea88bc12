using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>What only its holder does to a holding, and how one is lost while its session lives on.</summary>
internal sealed partial class Holdings
{
    private const string MaximumPassed = "Its maximum hold has passed.";

    /// <summary>Something that only a holder does to its holding, in its session.</summary>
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
        // The cluster does not ask for a shared lock back, so it must be released like any other.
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
        // The handle is already shared, so the lock has to follow.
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
            Lose(holding, "The cluster has ended it.", isOverInLog: true);
        if (answer.Result.Error != ErrorCode.Ok)
            return;
        switch (operation.Kind)
        {
            case Command.OperationOneofCase.DowngradeLock:
                Serve(holding.Queues);
                break;
            // As it was wanted: nothing for the log.
            case Command.OperationOneofCase.HandOver:
                effects.Add(new ClientEffect.HoldingLost(holding, "It was handed over."));
                Drop(holding);
                break;
        }
    }

    /// <summary>Who stops waiting for a hand-over may lead no longer: so it resigns.</summary>
    public void GiveUpHandOver(Operation operation)
    {
        if (operation is HoldingOperation { Sends: > 0, Kind: Command.OperationOneofCase.HandOver, Holding: { Node: not null } holding })
            Lose(holding, "It may have been handed over.", isOverInLog: false);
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

    /// <summary>The holding is over for its holder; the cluster is told, unless it has said so itself.</summary>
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
