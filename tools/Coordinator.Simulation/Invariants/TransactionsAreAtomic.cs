using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a transaction executes the whole branch that its comparisons select at its log position, and reports the
/// correct result for each operation.
/// </summary>
internal sealed class TransactionsAreAtomic(ConfigReferenceModel ledger) : Invariant
{
    protected override string Name => "transactions are atomic";

    public override void Configuring(CommittedEntry entry)
    {
        if (entry.Command!.Transaction is not { } transaction || entry.Result.Error != ErrorCode.Ok)
            return;
        bool holds = ConfigChangeCalculator.Holds(transaction, ledger);
        Outcome expected = holds ? Outcome.Done : Outcome.DoneElse;
        Require(entry.Result.Outcome == expected,
            () => $"entry {entry.Index} has the outcome {entry.Result.Outcome}, but its comparisons imply {expected}: {transaction}");
        var trial = new ConfigChangeCalculator(ledger, entry.Command.SessionId);
        ConfigOperationResult[] operations = [.. (holds ? transaction.Then : transaction.Else).Select(trial.Do)];
        Require(
            entry.Result.Operations.SequenceEqual(operations),
            () => $"entry {entry.Index} reports {entry.Result}, but expected the operation results {string.Join(' ', operations.AsEnumerable())}");
    }
}
