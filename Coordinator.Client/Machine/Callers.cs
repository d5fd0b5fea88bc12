using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// The callers that wait for a response. Invariants: each caller is completed exactly once, and no more requests are
/// open than the options allow. Acquires do not count, because <see cref="LocalQueues"/> limits them by making them
/// wait.
/// </summary>
internal sealed class Callers(MachineOptions options, EffectList effects)
{
    private int _requests;

    /// <param name="caller">Is named in the completion.</param>
    /// <returns>Whether there is room for it.</returns>
    public bool Add(Operation operation, object caller)
    {
        operation.Caller = caller;
        return operation is AcquireOperation || ++_requests <= options.OpenRequestsMax || operation.IsAlwaysLetIn;
    }

    /// <summary>Tells whoever waits for the operation, if somebody still does.</summary>
    public void Complete(Operation operation, Completion completion)
    {
        if (operation.Caller is not { } caller)
            return;
        operation.Caller = null;
        if (operation is not AcquireOperation)
            _requests--;
        effects.Add(new ClientEffect.Completed(caller, completion));
    }

    public void RefuseForRoom(Operation operation) => Complete(operation, new Completion.Refused(
        ErrorCode.TooManyOpenRequests, $"This client has {options.OpenRequestsMax} open requests already."));
}
