using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// A semaphore that is in use gets another limit. Who holds permits keeps them, though there may be more of them than the new
/// limit for a while; who waits for more than that would wait for ever, in front of all others.
/// </summary>
internal sealed partial class HoldingTable
{
    public OperationResult SetLimit(SetSemaphoreLimit change, in ApplyContext context)
    {
        if (Find(HoldingKind.Semaphore, change.Name) is not { IsIdle: false } semaphore)
            return OperationResult.Refused(ErrorCode.LockNotFound);
        semaphore.Limit = change.Limit;
        LinkedListNode<ClaimPart>? next = semaphore.Queue.First;
        while (next is { Value: { } part })
        {
            next = next.Next;
            if (part.Permits > change.Limit)
                EndWait(part.Claim, OperationResult.Refused(ErrorCode.LimitMismatch), context);
        }
        Touch(semaphore);
        return OperationResult.Done();
    }
}
