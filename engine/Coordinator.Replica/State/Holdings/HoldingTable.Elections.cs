using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Handles the operations of an election's leader, which can publish a value and hand over to a successor.
/// </summary>
internal sealed partial class HoldingTable
{
    public OperationResult Proclaim(Session session, Proclaim proclaim)
    {
        if (FindHeld(session, HoldingKind.Election, proclaim.Name, proclaim.Token) is not { } held)
            return OperationResult.Refused(ErrorCode.LockNotHeld);
        held.Claim.Value = proclaim.Value;
        size.Count(held.Claim);
        NoteElection(held.Resource);
        return OperationResult.Done(held.Claim.Token);
    }

    /// <summary>
    /// Resigns the leader and grants leadership to the chosen candidate in the same entry, regardless of its queue
    /// position.
    /// </summary>
    public OperationResult HandOver(Session session, HandOver handOver, in ApplyContext context)
    {
        if (FindHeld(session, HoldingKind.Election, handOver.Name, handOver.Token) is not { } held)
            return OperationResult.Refused(ErrorCode.LockNotHeld);
        LinkedList<ClaimPart> line = held.Resource.Queue;
        LinkedListNode<ClaimPart>? candidate = line.First;
        while (candidate is not null && candidate.Value.Claim.Session!.Id != handOver.ToSessionId)
            candidate = candidate.Next;
        if (candidate is null)
            return OperationResult.Refused(ErrorCode.CandidateNotFound);
        line.Remove(candidate);
        line.AddFirst(candidate);
        EndPart(held, HoldingEnd.HandedOver, context);
        return new OperationResult(ErrorCode.Ok, Outcome.Released, held.Claim.Token);
    }
}
