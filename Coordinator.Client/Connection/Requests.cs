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
        QueryAnswer response = ((Completion.Read)completion).Response;
        return response.Error == ErrorCode.Ok || response.Error == allowed
            ? response
            : throw Rejection.Of(response.Error, response.Message);
    }

    private static CommandResult ResultOf(Completion completion, ErrorCode? allowed)
    {
        CommandAnswer response = ((Completion.Responded)completion).Response;
        CommandResult result = response.Result ?? new CommandResult { Error = ErrorCode.Internal };
        return result.Error == ErrorCode.Ok || result.Error == allowed
            ? result
            : throw Rejection.Of(result.Error, response.Message, quota: result.Quota);
    }
}
