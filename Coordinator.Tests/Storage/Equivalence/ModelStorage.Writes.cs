using Coordinator.Replica.Storage;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Storage;

namespace Coordinator.Tests.Storage.Equivalence;

internal sealed partial class ModelStorage
{
    private StepResult Write(ScriptStep step)
    {
        switch (step)
        {
            case ScriptStep.Writes writes:
                return Settle(Begin(writes.Sending, StorageFaultProfile.None));
            case ScriptStep.WritesPending { IsExecuted: var isExecuted } writes:
                return Settle(Begin(writes.Sending, isExecuted
                    ? new StorageFaultProfile { UnknownExecutedChance = 1 }
                    : new StorageFaultProfile { UnknownNotExecutedChance = 1 }));
            case ScriptStep.WritesLate writes:
                _lateAtUs = _events.NowUs + BegunUs + LateUs;
                return Settle(Begin(writes.Sending, new StorageFaultProfile { UnknownLateChance = 1, LateMinUs = LateUs, LateMaxUs = LateUs }));
            case ScriptStep.LateLands:
                _events.RunUntil(_lateAtUs);
                return StepResult.Done;
            case ScriptStep.WritesRejected writes:
                return Settle(Begin(writes.Sending, new StorageFaultProfile { FailedChance = 1 }));
            case ScriptStep.WritesNonsense writes:
                return Nonsense(writes.Sending);
            case ScriptStep.WritesKilled writes:
                return Kill(writes.Sending);
            case ScriptStep.WritesOvertaken writes:
                // The write statement checks the peer's row only after locking the row. The write therefore behaves as
                // if it had been sent after the other client activated the peer. For this reason, the model runs the
                // activation first.
                StepResult taken = Settle(Begin(writes.Taking));
                return Settle(Begin(writes.Sending, StorageFaultProfile.None)).And(taken);
            case ScriptStep.WritesWhileTaken writes:
                return Settle(BeginCommit(writes.Sending), () => Settle(Begin(writes.Taking)));
            case ScriptStep.WritesWhileWritten writes:
                return Settle(BeginCommit(writes.Sending), () => Settle(Begin(writes.Other, SlowCommit)));
            case ScriptStep.WritesInDoubt writes:
                return Settle(
                    Begin(writes.Sending, SlowCommit with { UnknownLateChance = 1, LateMaxUs = 1 }, BegunUs),
                    () => Settle(Begin(writes.Taking)));
            default:
                throw new InvalidOperationException($"Unknown step {step}.");
        }
    }

    private List<Pending<WriteOutcome>> BeginCommit(ScriptWrites sending) => Begin(sending, SlowCommit, BegunUs);

    private List<Pending<WriteOutcome>> Begin(ScriptWrites sending, StorageFaultProfile faults, long thenUs = 0)
    {
        _database.Faults = faults;
        List<Pending<WriteOutcome>> pending =
            [.. sending.Writes.Select(write => Begin<WriteOutcome>(response => _database.Write(write, response)))];
        _events.RunUntil(_events.NowUs + thenUs);
        return pending;
    }

    private StepResult Settle(List<Pending<WriteOutcome>> pending) => StepResult.Of([.. pending.Select(Settle)]);

    private StepResult Settle(List<Pending<WriteOutcome>> pending, Func<StepResult> meanwhile)
    {
        StepResult other = meanwhile();
        return Settle(pending).And(other);
    }

    private StepResult Kill(ScriptWrites sending)
    {
        List<Pending<WriteOutcome>> pending = BeginCommit(sending);
        _events.RunUntil(_events.NowUs + BegunUs);
        // A zero-length outage aborts the statements in progress.
        _database.Stop();
        _database.Start();
        return Settle(pending);
    }

    private StepResult Nonsense(ScriptWrites sending)
    {
        try
        {
            return Settle(Begin(sending, StorageFaultProfile.None));
        }
        catch (InvariantViolationException)
        {
            return new StepResult("nonsense");
        }
    }
}
