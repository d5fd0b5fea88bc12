using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The part of the table that lets an election's leader publish a value or hand leadership over to a successor.
/// </summary>
internal sealed partial class LockTable
{
    public StoredCommandResult Proclaim(Session session, Proclaim proclaim)
    {
        if (FindHeld(session, HoldingKind.Election, proclaim.Name, proclaim.Token) is not { } held)
            return StoredCommandResult.Rejected(ErrorCode.LockNotHeld);

        held.Claim.Value = proclaim.Value;
        size.Count(held.Claim);
        NoteElection(held.Resource);
        return StoredCommandResult.Done(held.Claim.Token);
    }

    /// <summary>
    /// Ends the current leader's leadership and grants it to the chosen candidate in the same log entry, regardless of
    /// that candidate's position in the queue.
    /// </summary>
    public StoredCommandResult HandOver(Session session, HandOver handOver, in EntryApplyContext context)
    {
        if (FindHeld(session, HoldingKind.Election, handOver.Name, handOver.Token) is not { } held)
            return StoredCommandResult.Rejected(ErrorCode.LockNotHeld);

        LinkedList<PerResourceLockClaim> line = held.Resource.Queue;
        LinkedListNode<PerResourceLockClaim>? candidate = line.First;
        while (candidate is not null && candidate.Value.Claim.Session!.Id != handOver.ToSessionId)
            candidate = candidate.Next;
        if (candidate is null)
            return StoredCommandResult.Rejected(ErrorCode.CandidateNotFound);

        line.Remove(candidate);
        line.AddFirst(candidate);
        EndPart(held, HoldingEnd.HandedOver, context);
        return new StoredCommandResult(ErrorCode.Ok, Outcome.Released, held.Claim.Token);
    }
}
