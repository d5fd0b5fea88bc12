using Coordinator.Contracts;
using Coordinator.Server.Access;
using Coordinator.Silo.Http;
using Google.Protobuf.Collections;

namespace Coordinator.Server.Http;

/// <summary>
/// Serves /v1/txn, which compares keys and executes one list of operations if all comparisons succeed, or another list
/// otherwise.
/// </summary>
internal sealed class TransactionResource(CheckedGateway gateway)
{
    public IReadOnlyList<HttpRoute> Routes =>
        [new("POST", "/v1/txn", (context, target, _) => ExecuteAsync(context, target))];

    private async Task ExecuteAsync(HttpContext context, RequestTarget target)
    {
        // A transaction carries values, so the general request limit applies instead of the smaller JSON body limit.
        RequestFields fields = await JsonBody.ReadAsync(context, HttpInterfaceOptions.BodyBytesMax);
        Command command = HttpCommands.NewCommand(fields, sessionRequired: false, gateway.Groups);
        command.Transaction = TransactionJson.Read(fields);
        if (await HttpCommands.ExecuteAsync(context, target, gateway, command, fields) is { } answer)
            await Answers.WriteAsync(context, ResponseJson.Default.TransactionResultJson, ToJson(command.Transaction, answer));
    }

    private TransactionResultJson ToJson(Transaction transaction, CommandAnswer answer)
    {
        CommandResult result = answer.Result;
        bool holds = result.Outcome == Outcome.Done;
        RepeatedField<ConfigOperation> branch = holds ? transaction.Then : transaction.Else;
        // A retry returns the outcome without the operation results, which are not stored.
        if (result.Operations.Count != branch.Count)
            return new(holds, result.Revision, Results: null);
        return new(holds, result.Revision, branch.Zip(result.Operations, OperationResultJson (operation, done) => operation.OperationCase switch
        {
            ConfigOperation.OperationOneofCase.Put => new(Version: done.Version),
            ConfigOperation.OperationOneofCase.Get => new(Entry: new(gateway.SessionsOf(answer.Position), done.Entry, WithValue: true)),
            _ => new(Deleted: done.DeletedKeys),
        }));
    }
}

internal sealed record TransactionResultJson(bool Succeeded, long Revision, IEnumerable<OperationResultJson>? Results);

internal sealed record OperationResultJson(long? Version = null, ConfigEntryJson? Entry = null, long? Deleted = null);
