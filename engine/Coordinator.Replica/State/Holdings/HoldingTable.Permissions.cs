using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Revokes the grants and waits that a new access policy forbids.</summary>
internal sealed partial class HoldingTable
{
    /// <summary>Ends the grants and waits that the session's owner is no longer allowed to have.</summary>
    public void EndForbidden(Session session, AccessControl access, in ApplyContext context)
    {
        for (LinkedListNode<Claim>? wait = session.Waits.First; wait is not null;)
        {
            Claim claim = wait.Value;
            wait = wait.Next;
            if (!claim.Parts.TrueForAll(part => MayHold(access, session.Owner, part)))
                EndWait(claim, OperationResult.Rejected(ErrorCode.PermissionDenied), context);
        }
        foreach (Claim claim in session.HoldingsInOrder())
            EndForbiddenParts(claim, session.Owner, access, context);
    }

    public void EndForbiddenLeases(AccessControl access, in ApplyContext context)
    {
        var leases = new List<Claim>();
        foreach (Resource resource in Of(HoldingKind.Lease).All())
        {
            if (resource.Holders.First is { } holder)
                leases.Add(holder.Value.Claim);
        }
        foreach (Claim lease in leases)
            EndForbiddenParts(lease, lease.Lease!.Owner, access, context);
    }

    private void EndForbiddenParts(Claim claim, Principal owner, AccessControl access, in ApplyContext context)
    {
        foreach (ClaimPart part in claim.Parts.ToArray())
        {
            if (MayHold(access, owner, part))
                continue;
            ReportHoldingEnded(part, HoldingEndReason.Forced, context);
            EndPart(part, HoldingEnd.Revoked, context, isFreeAtOnce: true);
        }
    }

    private static bool MayHold(AccessControl access, Principal owner, ClaimPart part) =>
        access.Allows(owner, Permission.Hold, part.Resource.Kind, part.Resource.Name);
}
