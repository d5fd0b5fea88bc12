using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Tracks the callers that are waiting for a response. Invariants: each caller is completed exactly once, and the
/// number of open requests that are not exempt stays within the configured limit.
/// </summary>
internal sealed class WaitingCallers(ClientStateMachineOptions options, PendingClientEffects effects)
{
    private int _requests;

    /// <summary>Registers the caller of an operation.</summary>
    /// <param name="caller">The object that identifies the caller in the completion.</param>
    /// <returns>Whether the operation is within the limit on open requests.</returns>
    public bool Add(ClientOperation operation, object caller)
    {
        operation.Caller = caller;
        return operation.BypassesRequestLimit || ++_requests <= options.MaxOpenRequests;
    }

    /// <summary>Completes the operation's caller if it is still waiting.</summary>
    public void Complete(ClientOperation operation, CallResult completion)
    {
        if (operation.Caller is not { } caller)
            return;
        operation.Caller = null;
        if (!operation.BypassesRequestLimit)
            _requests--;
        effects.Add(new ClientEffect.Completed(caller, completion));
    }

    public void RejectOverLimit(ClientOperation operation) => Complete(operation, new CallResult.Rejected(
        ErrorCode.TooManyOpenRequests,
        $"The client has reached its limit of {options.MaxOpenRequests} open requests. Reduce the concurrency or increase MaxOpenRequests."));
}
