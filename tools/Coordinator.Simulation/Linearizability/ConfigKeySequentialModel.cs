namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Models a configuration key as a register. An absent key has version 0, and each change increases the version by one.
/// A change can increase the revision by more than one, because all keys share the group's revision counter.
/// </summary>
internal sealed class ConfigKeySequentialModel : SequentialModel<ConfigOperationInput, ConfigOperationOutput, ConfigKeyState>
{
    public override string Name => "config";

    public override ConfigKeyState Initial => new(null, 0, 0, true);

    public override string? KeyOf(ConfigOperationInput input) => input.Key;

    public override bool TryStep(ConfigKeyState state, ConfigOperationInput input, ConfigOperationOutput? output, out ConfigKeyState next)
    {
        next = state;
        return input switch
        {
            ConfigOperationInput.Get => Get(state, input, output, out next),
            ConfigOperationInput.Put put => Put(state, put, put.Value, output, out next),
            ConfigOperationInput.Delete => Delete(state, input, output, out next),
            ConfigOperationInput.CompareAndSet cas => IfExpected(state, cas, cas.Expected, output, out next),
            ConfigOperationInput.CompareAndDelete cad => IfExpected(state, cad, cad.Expected, output, out next),
            ConfigOperationInput.Transact transaction => Transact(state, transaction, output, out next),
            _ => throw new ArgumentException($"Unknown operation {input}.", nameof(input)),
        };
    }

    private static bool Get(ConfigKeyState state, ConfigOperationInput input, ConfigOperationOutput? output, out ConfigKeyState next)
    {
        next = state;
        switch (output)
        {
            case null:
                return true;
            case ConfigOperationOutput.NotFound:
                return state.Value is null;
            case ConfigOperationOutput.Found found:
                // A read can be the first operation to reveal the revision of a change with an unknown outcome.
                next = state with { Revision = found.Revision, RevisionIsKnown = true };
                return state.Value == found.Value && state.Version == found.Version
                    && state.MayHaveRevision(found.Revision);
            default:
                throw NoResponse(input, output);
        }
    }

    private static bool Put(
        ConfigKeyState state, ConfigOperationInput input, string value, ConfigOperationOutput? output, out ConfigKeyState next)
    {
        next = state.Put(value, (output as ConfigOperationOutput.Stored)?.Revision);
        return output switch
        {
            null => true,
            ConfigOperationOutput.Stored stored => stored.Version == next.Version && stored.Revision > state.Revision,
            _ => throw NoResponse(input, output),
        };
    }

    private static bool Delete(ConfigKeyState state, ConfigOperationInput input, ConfigOperationOutput? output, out ConfigKeyState next)
    {
        next = state.Value is null ? state : state.Delete((output as ConfigOperationOutput.Deleted)?.Revision);
        return output switch
        {
            null => true,
            ConfigOperationOutput.NotFound => state.Value is null,
            ConfigOperationOutput.Deleted deleted => state.Value is not null && !(deleted.Revision <= state.Revision),
            _ => throw NoResponse(input, output),
        };
    }

    private static bool IfExpected(
        ConfigKeyState state, ConfigOperationInput input, ConfigKeyCondition expected, ConfigOperationOutput? output, out ConfigKeyState next)
    {
        next = state;
        bool mayEqual = MayEqual(state, expected);
        if (output is ConfigOperationOutput.Differed)
        {
            // The condition failed. That is consistent if the key cannot match, or if the condition is on a revision
            // that is not known exactly.
            return !mayEqual || (expected is ConfigKeyCondition.RevisionIs && !state.RevisionIsKnown);
        }
        // The condition must hold here. For an operation with an unknown outcome, a failed condition does not have to
        // be considered, because it is equivalent to the operation never running.
        if (!mayEqual)
            return false;
        // A successful revision comparison reveals the key's revision, and later revisions must be higher.
        ConfigKeyState before = expected is ConfigKeyCondition.RevisionIs { Revision: > 0 } reported
            ? state with { Revision = reported.Revision, RevisionIsKnown = true }
            : state;
        return input is ConfigOperationInput.CompareAndSet cas
            ? Put(before, cas, cas.Value, output, out next)
            : Delete(before, input, output, out next);
    }

    private static bool MayEqual(ConfigKeyState state, ConfigKeyCondition expected) => expected switch
    {
        ConfigKeyCondition.ValueIs { Value: var value } => value == state.Value,
        ConfigKeyCondition.VersionIs { Version: var version } => version == state.Version,
        ConfigKeyCondition.RevisionIs { Revision: var revision } =>
            state.Value is null ? revision == 0 : state.MayHaveRevision(revision),
        _ => throw new ArgumentException($"Unknown condition {expected}.", nameof(expected)),
    };

    private static bool Transact(
        ConfigKeyState state, ConfigOperationInput.Transact transaction, ConfigOperationOutput? output, out ConfigKeyState next)
    {
        next = state;
        // A revision condition is not supported, because either branch could have run if the revision is unknown.
        if (transaction.Expected is ConfigKeyCondition.RevisionIs)
            throw new ArgumentException($"The branch of {transaction} cannot be determined from the observed results.", nameof(transaction));
        bool holds = MayEqual(state, transaction.Expected);
        ConfigTransactionAction? action = holds ? transaction.Then : transaction.Else;
        if (output is null)
            return Act(state, transaction, action, output, out next);
        if (output is not ConfigOperationOutput.Transacted reported)
            throw NoResponse(transaction, output);
        ConfigOperationOutput? inner = reported.Reported ?? ImpliedBy(state, action, reported.Revision);
        return reported.IsThen == holds && Act(state, transaction, action, inner, out next) && reported.Revision >= next.Revision;
    }

    private static bool Act(
        ConfigKeyState state, ConfigOperationInput input, ConfigTransactionAction? action, ConfigOperationOutput? output, out ConfigKeyState next)
    {
        next = state;
        return action switch
        {
            null => output is null,
            ConfigTransactionAction.Get => Get(state, input, output, out next),
            ConfigTransactionAction.Put put => Put(state, input, put.Value, output, out next),
            ConfigTransactionAction.Delete => Delete(state, input, output, out next),
            _ => throw new ArgumentException($"Unknown action {action}.", nameof(action)),
        };
    }

    /// <summary>Infers the result of a branch's operation, which the response to a retry omits.</summary>
    private static ConfigOperationOutput? ImpliedBy(ConfigKeyState state, ConfigTransactionAction? action, long revision) => action switch
    {
        ConfigTransactionAction.Put => new ConfigOperationOutput.Stored(state.Version + 1, revision),
        ConfigTransactionAction.Delete when state.Value is null => new ConfigOperationOutput.NotFound(),
        ConfigTransactionAction.Delete => new ConfigOperationOutput.Deleted(revision),
        _ => null,
    };

    private static ArgumentException NoResponse(ConfigOperationInput input, ConfigOperationOutput output) =>
        new($"{output} is not a valid result for {input}.", nameof(output));

    public override Int128? RankOf(ConfigOperationInput input, ConfigOperationOutput? output) => output switch
    {
        ConfigOperationOutput.Found found => found.Revision,
        ConfigOperationOutput.Stored stored => stored.Revision,
        ConfigOperationOutput.Deleted deleted => deleted.Revision,
        ConfigOperationOutput.Transacted { Reported: { } reported } => RankOf(input, reported),
        // Rank a transaction by its revision only if it wrote the key. Otherwise, the reported revision is the group's
        // and not the key's.
        ConfigOperationOutput.Transacted transacted when input is ConfigOperationInput.Transact transaction
            && (transacted.IsThen ? transaction.Then : transaction.Else) is ConfigTransactionAction.Put => transacted.Revision,
        _ => null,
    };

    public override Int128 RankOf(ConfigKeyState state) => state.Revision;

    public override IReadOnlyList<HistoryOperation<ConfigOperationInput, ConfigOperationOutput>> Resolve(
        IReadOnlyList<HistoryOperation<ConfigOperationInput, ConfigOperationOutput>> operations) => PutOutcomeResolver.Resolve(operations);

    public override string Describe(ConfigOperationInput input, ConfigOperationOutput? output) => ConfigOperationFormatter.Of(input, output);
}
