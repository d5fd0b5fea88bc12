namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Models a configuration key as a register. An absent key has version 0, and each change increases the version by one.
/// A change can increase the revision by more than one, because all keys share the group's revision counter.
/// </summary>
internal sealed class ConfigModel : SequentialModel<ConfigInput, ConfigOutput, ConfigState>
{
    public override string Name => "config";

    public override ConfigState Initial => new(null, 0, 0, true);

    public override string? KeyOf(ConfigInput input) => input.Key;

    public override bool TryStep(ConfigState state, ConfigInput input, ConfigOutput? output, out ConfigState next)
    {
        next = state;
        return input switch
        {
            ConfigInput.Get => Get(state, input, output, out next),
            ConfigInput.Put put => Put(state, put, put.Value, output, out next),
            ConfigInput.Delete => Delete(state, input, output, out next),
            ConfigInput.CompareAndSet cas => IfExpected(state, cas, cas.Expected, output, out next),
            ConfigInput.CompareAndDelete cad => IfExpected(state, cad, cad.Expected, output, out next),
            ConfigInput.Transact transaction => Transact(state, transaction, output, out next),
            _ => throw new ArgumentException($"Unknown operation {input}.", nameof(input)),
        };
    }

    private static bool Get(ConfigState state, ConfigInput input, ConfigOutput? output, out ConfigState next)
    {
        next = state;
        switch (output)
        {
            case null:
                return true;
            case ConfigOutput.NotFound:
                return state.Value is null;
            case ConfigOutput.Found found:
                // A read can be the first operation to reveal the revision of a change with an unknown outcome.
                next = state with { Revision = found.Revision, RevisionIsKnown = true };
                return state.Value == found.Value && state.Version == found.Version
                    && state.MayHaveRevision(found.Revision);
            default:
                throw NoResponse(input, output);
        }
    }

    private static bool Put(
        ConfigState state, ConfigInput input, string value, ConfigOutput? output, out ConfigState next)
    {
        next = state.Put(value, (output as ConfigOutput.Stored)?.Revision);
        return output switch
        {
            null => true,
            ConfigOutput.Stored stored => stored.Version == next.Version && stored.Revision > state.Revision,
            _ => throw NoResponse(input, output),
        };
    }

    private static bool Delete(ConfigState state, ConfigInput input, ConfigOutput? output, out ConfigState next)
    {
        next = state.Value is null ? state : state.Delete((output as ConfigOutput.Deleted)?.Revision);
        return output switch
        {
            null => true,
            ConfigOutput.NotFound => state.Value is null,
            ConfigOutput.Deleted deleted => state.Value is not null && !(deleted.Revision <= state.Revision),
            _ => throw NoResponse(input, output),
        };
    }

    private static bool IfExpected(
        ConfigState state, ConfigInput input, ConfigExpectation expected, ConfigOutput? output, out ConfigState next)
    {
        next = state;
        bool mayEqual = MayEqual(state, expected);
        if (output is ConfigOutput.Differed)
        {
            // The condition failed. That is consistent if the key cannot match, or if the condition is on a revision
            // that is not known exactly.
            return !mayEqual || (expected is ConfigExpectation.RevisionIs && !state.RevisionIsKnown);
        }
        // The condition must hold here. For an operation with an unknown outcome, a failed condition does not have to
        // be considered, because it is equivalent to the operation never running.
        if (!mayEqual)
            return false;
        // A successful revision comparison reveals the key's revision, and later revisions must be higher.
        ConfigState before = expected is ConfigExpectation.RevisionIs { Revision: > 0 } reported
            ? state with { Revision = reported.Revision, RevisionIsKnown = true }
            : state;
        return input is ConfigInput.CompareAndSet cas
            ? Put(before, cas, cas.Value, output, out next)
            : Delete(before, input, output, out next);
    }

    private static bool MayEqual(ConfigState state, ConfigExpectation expected) => expected switch
    {
        ConfigExpectation.ValueIs { Value: var value } => value == state.Value,
        ConfigExpectation.VersionIs { Version: var version } => version == state.Version,
        ConfigExpectation.RevisionIs { Revision: var revision } =>
            state.Value is null ? revision == 0 : state.MayHaveRevision(revision),
        _ => throw new ArgumentException($"Unknown condition {expected}.", nameof(expected)),
    };

    private static bool Transact(
        ConfigState state, ConfigInput.Transact transaction, ConfigOutput? output, out ConfigState next)
    {
        next = state;
        // A revision condition is not supported, because either branch could have run if the revision is unknown.
        if (transaction.Expected is ConfigExpectation.RevisionIs)
            throw new ArgumentException($"The branch of {transaction} cannot be determined from the observed results.", nameof(transaction));
        bool holds = MayEqual(state, transaction.Expected);
        ConfigAction? action = holds ? transaction.Then : transaction.Else;
        if (output is null)
            return Act(state, transaction, action, output, out next);
        if (output is not ConfigOutput.Transacted reported)
            throw NoResponse(transaction, output);
        ConfigOutput? inner = reported.Reported ?? ImpliedBy(state, action, reported.Revision);
        return reported.IsThen == holds && Act(state, transaction, action, inner, out next) && reported.Revision >= next.Revision;
    }

    private static bool Act(
        ConfigState state, ConfigInput input, ConfigAction? action, ConfigOutput? output, out ConfigState next)
    {
        next = state;
        return action switch
        {
            null => output is null,
            ConfigAction.Get => Get(state, input, output, out next),
            ConfigAction.Put put => Put(state, input, put.Value, output, out next),
            ConfigAction.Delete => Delete(state, input, output, out next),
            _ => throw new ArgumentException($"Unknown action {action}.", nameof(action)),
        };
    }

    /// <summary>Infers the result of a branch's operation, which the response to a retry omits.</summary>
    private static ConfigOutput? ImpliedBy(ConfigState state, ConfigAction? action, long revision) => action switch
    {
        ConfigAction.Put => new ConfigOutput.Stored(state.Version + 1, revision),
        ConfigAction.Delete when state.Value is null => new ConfigOutput.NotFound(),
        ConfigAction.Delete => new ConfigOutput.Deleted(revision),
        _ => null,
    };

    private static ArgumentException NoResponse(ConfigInput input, ConfigOutput output) =>
        new($"{output} is not a valid result for {input}.", nameof(output));

    public override Int128? RankOf(ConfigInput input, ConfigOutput? output) => output switch
    {
        ConfigOutput.Found found => found.Revision,
        ConfigOutput.Stored stored => stored.Revision,
        ConfigOutput.Deleted deleted => deleted.Revision,
        ConfigOutput.Transacted { Reported: { } reported } => RankOf(input, reported),
        // Rank a transaction by its revision only if it wrote the key. Otherwise, the reported revision is the group's
        // and not the key's.
        ConfigOutput.Transacted transacted when input is ConfigInput.Transact transaction
            && (transacted.IsThen ? transaction.Then : transaction.Else) is ConfigAction.Put => transacted.Revision,
        _ => null,
    };

    public override Int128 RankOf(ConfigState state) => state.Revision;

    public override IReadOnlyList<HistoryOperation<ConfigInput, ConfigOutput>> Resolve(
        IReadOnlyList<HistoryOperation<ConfigInput, ConfigOutput>> operations) => UnknownPutResolver.Resolve(operations);

    public override string Describe(ConfigInput input, ConfigOutput? output) => ConfigOperationFormatter.Of(input, output);
}
