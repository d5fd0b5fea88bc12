using Coordinator.Client.Machine;
using Coordinator.Contracts;

namespace Coordinator.Client.Connection;

/// <summary>
/// Runs requests for the public API. An error response is thrown as an exception, unless the caller allows its error
/// code.
/// </summary>
internal static class Requests
{
    public static async Task<CommandResult> ExecuteAsync(
        this ClientGroups groups, Operation operation, Scope scope, CancellationToken cancellationToken,
        ErrorCode? allowed = null) =>
        ResultOf(await groups.RunAsync(operation, scope, cancellationToken).ConfigureAwait(false), allowed);

    public static async Task<CommandResult> ExecuteAsync(
        this ClientRuntime runtime, Operation operation, CancellationToken cancellationToken) =>
        ResultOf(await runtime.RunAsync(operation, cancellationToken).ConfigureAwait(false), null);

    /// <summary>Runs a query and returns its response.</summary>
    /// <param name="giveUpAt">
    /// The deadline on the monotonic clock, or <see langword="null"/> to use the request timeout.
    /// </param>
    public static async Task<QueryAnswer> ReadAsync(
        this ClientGroups groups, Query query, Scope scope, CancellationToken cancellationToken,
        ErrorCode? allowed = null, TimeSpan? giveUpAt = null)
    {
        QueryOperation operation = new(query);
        if (giveUpAt is { } end)
            operation.GiveUpAt = end;
        Completion completion = await groups.RunAsync(operation, scope, cancellationToken).ConfigureAwait(false);
        QueryAnswer answer = ((Completion.Read)completion).Answer;
        return answer.Error == ErrorCode.Ok || answer.Error == allowed
            ? answer
            : throw Refusal.Of(answer.Error, answer.Message);
    }

    private static CommandResult ResultOf(Completion completion, ErrorCode? allowed)
    {
        CommandAnswer answer = ((Completion.Answered)completion).Answer;
        CommandResult result = answer.Result ?? new CommandResult { Error = ErrorCode.Internal };
        return result.Error == ErrorCode.Ok || result.Error == allowed
            ? result
            : throw Refusal.Of(result.Error, answer.Message, quota: result.Quota);
    }
}
