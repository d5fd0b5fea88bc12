using Coordinator.Api.Access;
using Coordinator.Api.Access.Memory;
using Coordinator.Api.Http.Json;
using Coordinator.Api.Http.OpenApi;
using Coordinator.Api.Http.OpenApi.Operations;
using Coordinator.Api.Http.Requests;
using Coordinator.Api.Http.Responses;
using Coordinator.Client;
using Coordinator.Contracts;
using Coordinator.Peers.Memory;
using Coordinator.Silo.Http;
using Google.Protobuf.Collections;

namespace Coordinator.Api.Http.Resources;

/// <summary>
/// Serves /v1/txn, which runs a transaction on configuration keys. The transaction executes one list of operations if
/// all of its comparisons succeed, and another list otherwise.
/// </summary>
internal sealed class TransactionEndpoints(ValidatingGateway gateway)
{
    public IReadOnlyList<HttpRoute> Routes =>
        [new("POST", "/v1/txn", ConfigOpenApiOperations.Transact, (context, target, _) => ExecuteAsync(context, target))];

    private async Task ExecuteAsync(HttpContext context, RequestTarget target)
    {
        // A transaction carries configuration values, so the general request size limit applies instead of the smaller
        // limit for JSON bodies.
        RequestFields fields = await JsonBodyParser.ReadAsync(context, HttpInterfaceOptions.MaxBodyBytes, shape: JsonBodyShape.Transaction);
        Command command = HttpCommandExecutor.NewCommand(fields, sessionRequired: false, gateway.Groups);
        command.Transaction = TransactionJsonReader.Read(fields);

        using ResponseMemoryBudget.Share? result = TransactionResultAdmission.AppliesTo(command.Transaction)
            ? await TransactionResultAdmission.AdmitAsync(ClientApiServiceResolver.OptionsOf(context).Memory.HttpTransactions, context.RequestAborted)
            : null;
        if (await HttpCommandExecutor.ExecuteAsync(context, target, gateway, command, fields) is { } response)
        {
            result?.Charge(response.CalculateSize());
            await ResponseAdmission.AdmitAsync(context, response);
            await HttpResponseWriter.WriteAsync(
                context, ResponseJsonContext.Default.TransactionResultJson,
                ToJson(command.Transaction, response) with { Warning = ConfigEndpoints.WarningOf(response) });
        }
    }

    private TransactionResultJson ToJson(Transaction transaction, CommandResponse response)
    {
        CommandResult result = response.Result;
        bool holds = result.Outcome == Outcome.Done;
        RepeatedField<ConfigOperation> branch = holds ? transaction.Then : transaction.Else;
        // The response to a retried transaction has only the outcome, because the server does not store the results of
        // the individual operations.
        if (result.Operations.Count != branch.Count)
            return new(holds, result.Revision, Results: null, RolloutCheck.Of(response));
        return new(holds, result.Revision, branch.Zip(result.Operations, TransactionStepResultJson (operation, done) => operation.OperationCase switch
        {
            ConfigOperation.OperationOneofCase.Put => new(Version: done.Version),
            ConfigOperation.OperationOneofCase.Get => new(Entry: new(gateway.SessionsOf(response.Position), done.Entry, WithValue: true)),
            _ => new(Deleted: done.DeletedKeys),
        }), RolloutCheck.Of(response));
    }
}

internal sealed record TransactionResultJson(
    bool Succeeded, long Revision, IEnumerable<TransactionStepResultJson>? Results, RolloutCheck? Check, string? Warning = null);

[OpenApiSchemaName("OperationResult")]
internal sealed record TransactionStepResultJson(long? Version = null, ConfigEntryJson? Entry = null, long? Deleted = null);
