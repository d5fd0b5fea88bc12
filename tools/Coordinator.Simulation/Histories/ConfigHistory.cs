using Coordinator.Contracts;
using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Linearizability;
using Google.Protobuf;

namespace Coordinator.Simulation.Histories;

/// <summary>
/// Records the clients' operations on configuration keys as the clients observed them. Serializable reads are excluded,
/// because they are not linearizable.
/// </summary>
internal sealed class ConfigHistory(EventQueue events)
{
    private readonly RequestRecorder<ConfigInput, ConfigOutput> _requests = new(events);

    public IReadOnlyList<HistoryEvent<ConfigInput, ConfigOutput>> Events => _requests.History;

    public void Sent(int client, Command command)
    {
        if (InputOf(command) is { } input && KeyPrefixes.IsChangedAlone(input.Key))
            _requests.Sent(client, command, input);
    }

    public void Sent(int client, Query query)
    {
        if (query is { GetConfig: { Revision: 0 } get, Serializable: false } && KeyPrefixes.IsChangedAlone(get.Key))
            _requests.Sent(client, query, new ConfigInput.Get(get.Key));
    }

    public void Responded(Command command, CommandResult result)
    {
        if (InputOf(command) is { } input && KeyPrefixes.IsChangedAlone(input.Key) && OutputOf(input, result) is { } output)
            _requests.Responded(command, output);
    }

    public void Responded(Query query, QueryAnswer response)
    {
        if (query is not { GetConfig: { Revision: 0 } get } || !KeyPrefixes.IsChangedAlone(get.Key))
            return;
        if (FoundBy(response) is { } output)
            _requests.Responded(query, output);
    }

    public void NeverExecuted(Command command) => _requests.HadNoEffect(command);

    private static ConfigInput? InputOf(Command command) => command.OperationCase switch
    {
        Command.OperationOneofCase.PutConfig => InputOf(command.PutConfig),
        Command.OperationOneofCase.DeleteConfig => InputOf(command.DeleteConfig),
        Command.OperationOneofCase.Transaction => InputOf(command.Transaction),
        _ => null,
    };

    private static ConfigInput InputOf(PutConfig put) => (put.HasExpectedVersion, put.HasExpectedModifyRevision) switch
    {
        (true, _) => new ConfigInput.CompareAndSet(put.Key, new ConfigExpectation.VersionIs(put.ExpectedVersion), TextOf(put.Value)),
        (_, true) => new ConfigInput.CompareAndSet(put.Key, new ConfigExpectation.RevisionIs(put.ExpectedModifyRevision), TextOf(put.Value)),
        _ => new ConfigInput.Put(put.Key, TextOf(put.Value)),
    };

    private static ConfigInput InputOf(DeleteConfig delete) => (delete.HasExpectedVersion, delete.HasExpectedModifyRevision) switch
    {
        (true, _) => new ConfigInput.CompareAndDelete(delete.Key, new ConfigExpectation.VersionIs(delete.ExpectedVersion)),
        (_, true) => new ConfigInput.CompareAndDelete(delete.Key, new ConfigExpectation.RevisionIs(delete.ExpectedModifyRevision)),
        _ => new ConfigInput.Delete(delete.Key),
    };

    /// <summary>
    /// Converts a transaction to an operation of the linearizability model. Returns <see langword="null"/> unless the
    /// transaction has one key, one equality comparison and at most one operation per branch.
    /// </summary>
    private static ConfigInput.Transact? InputOf(Transaction transaction)
    {
        if (transaction is not { Compares: [{ Relation: CompareRelation.Equal } compare], Then.Count: <= 1, Else.Count: <= 1 })
            return null;
        ConfigExpectation? expected = compare.TargetCase switch
        {
            Compare.TargetOneofCase.Version => new ConfigExpectation.VersionIs(compare.Version),
            Compare.TargetOneofCase.Value => new ConfigExpectation.ValueIs(TextOf(compare.Value)),
            Compare.TargetOneofCase.Exists when !compare.Exists => new ConfigExpectation.VersionIs(0),
            _ => null,
        };
        return expected is null
            ? null
            : new ConfigInput.Transact(compare.Key, expected, ActionOf(transaction.Then), ActionOf(transaction.Else));
    }

    private static ConfigAction? ActionOf(IReadOnlyList<ConfigOperation> branch) => branch switch
    {
        [{ Put: { } put }] => new ConfigAction.Put(TextOf(put.Value)),
        [{ Delete: not null }] => new ConfigAction.Delete(),
        [{ Get: not null }] => new ConfigAction.Get(),
        _ => null,
    };

    /// <summary>
    /// Converts a command result to an output of the linearizability model, or returns <see langword="null"/> if the
    /// result reveals nothing about the key.
    /// </summary>
    private static ConfigOutput? OutputOf(ConfigInput input, CommandResult result) => (input, result.Error) switch
    {
        (_, ErrorCode.ConditionFailed) => new ConfigOutput.Differed(),
        (ConfigInput.Put or ConfigInput.CompareAndSet, ErrorCode.Ok) => new ConfigOutput.Stored(result.Version, result.Revision),
        (ConfigInput.Delete or ConfigInput.CompareAndDelete, ErrorCode.Ok) => new ConfigOutput.Deleted(result.Revision),
        (ConfigInput.Delete or ConfigInput.CompareAndDelete, ErrorCode.KeyNotFound) => new ConfigOutput.NotFound(),
        (ConfigInput.Transact transaction, ErrorCode.Ok) => OutputOf(transaction, result),
        _ => null,
    };

    private static ConfigOutput.Transacted OutputOf(ConfigInput.Transact transaction, CommandResult result)
    {
        bool isThen = result.Outcome == Outcome.Done;
        // The response to a retried transaction reports only which branch ran and the revision, so the operation's own
        // result can be unknown.
        ConfigOutput? reported = ((isThen ? transaction.Then : transaction.Else), result.Operations) switch
        {
            (ConfigAction.Get, [{ Entry: { } entry }]) => FoundIn(entry),
            (ConfigAction.Get, [_]) => new ConfigOutput.NotFound(),
            (ConfigAction.Put, [{ Version: var version }]) => new ConfigOutput.Stored(version, result.Revision),
            (ConfigAction.Delete, [{ DeletedKeys: 0 }]) => new ConfigOutput.NotFound(),
            (ConfigAction.Delete, [_]) => new ConfigOutput.Deleted(result.Revision),
            _ => null,
        };
        return new ConfigOutput.Transacted(isThen, result.Revision, reported);
    }

    private static ConfigOutput? FoundBy(QueryAnswer response) => response switch
    {
        { Error: ErrorCode.KeyNotFound } => new ConfigOutput.NotFound(),
        { Error: ErrorCode.Ok, Entries: [{ } entry] } => FoundIn(entry),
        _ => null,
    };

    private static ConfigOutput.Found FoundIn(ConfigEntry entry) => new(TextOf(entry.Value), entry.Version, entry.ModifyRevision);

    /// <summary>
    /// Returns a written value as text, without the trailing 'x' characters that the clients add as padding.
    /// </summary>
    private static string TextOf(ByteString value) => value.ToStringUtf8().TrimEnd('x');
}
