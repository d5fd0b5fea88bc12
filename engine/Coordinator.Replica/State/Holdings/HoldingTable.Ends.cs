using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Ends grants and applies the lock delays that follow a holder's death.</summary>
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

    private void EndHolding(Claim claim, HoldingEnd end, in ApplyContext context)
    {
        while (claim.Parts.Count > 0)
            EndPart(claim.Parts[0], end, context);
    }

    /// <summary>Ends the grant of one resource.</summary>
    /// <param name="isFreeAtOnce">
    /// Whether to ignore the minimum hold time, because the release is forced or the client never received the grant.
    /// </param>
    /// <param name="endedBy">The caller that forced the release.</param>
    private void EndPart(ClaimPart part, HoldingEnd end, in ApplyContext context, bool isFreeAtOnce = false, string endedBy = "")
    {
        Claim claim = part.Claim;
        if (context.Level >= FeatureLevels.TimesOfDay)
            Ended.Add(part, end, endedBy, context);
        jobs.End(part.Resource, claim.Token, result: null, context);
        TakeOut(part);
        if (!isFreeAtOnce)
            KeepForLeastHold(part, context);
        // If the lock was downgraded before its minimum hold time ended, a delay is still blocking it. End that delay,
        // because the lock must become free immediately.
        else if (IsBeforeLeastEnd(claim, context) && part.Resource.Delay is { } delay)
            EndDelay(delay);
        Touch(part.Resource);
        NoteElection(part.Resource);
        // If the session was waiting to upgrade this read lock, fail that upgrade request, because the session no
        // longer holds the read lock.
        if (part.Mode is HoldingMode.Shared or HoldingMode.Upgradeable
            && part.Resource.Queue.First?.Value.Claim is { IsUpgrade: true } upgrade
            && ReferenceEquals(upgrade.Session, claim.Session))
        {
            EndWait(upgrade, OperationResult.Rejected(ErrorCode.LockNotHeld), context);
        }
    }

    /// <summary>
    /// Blocks other requests for a lock until its minimum hold time ends. Called when the holder releases or downgrades
    /// the lock.
    /// </summary>
    private void KeepForLeastHold(ClaimPart part, in ApplyContext context)
    {
        if (IsBeforeLeastEnd(part.Claim, context))
            Delay(part.Resource, LeastEndOf(part.Claim), context.Index);
    }

    private static bool IsBeforeLeastEnd(Claim claim, in ApplyContext context) =>
        claim.AtLeastUs > 0 && LeastEndOf(claim) > context.LogTimeUs;

    private static long LeastEndOf(Claim claim) => ApplyContext.After(claim.SinceUs, claim.AtLeastUs);

    private void TakeOut(ClaimPart part)
    {
        Claim claim = part.Claim;
        part.Resource.Holders.Remove(part.Place);
        part.Resource.PermitsHeld -= part.Permits;
        quotas.Count(part, waits: false, -1);
        if (part.Resource.Upgradeable == part)
            part.Resource.Upgradeable = null;
        claim.Parts.Remove(part);
        if (claim.Session is { } session)
            session.ResourceCount--;
        if (claim.Parts.Count > 0)
            return;
        HeldCount--;
        size.Forget(claim);
        claim.Session?.Holdings.Remove(claim.InSession);
        due.Remove(claim);
        Forget(claim.Lease);
    }

    private void EndOverdueHolding(Claim claim, in ApplyContext context)
    {
        long nowUs = context.LogTimeUs;
        ClaimPart[] over = [.. claim.Parts.Where(part => claim.Lease is not null || EndOf(part) <= nowUs)];
        foreach (ClaimPart part in over)
        {
            ReportHoldingEnded(
                part, claim.Lease is null ? HoldingEndReason.MaxHoldPassed : HoldingEndReason.LeaseExpired, context);
        }
        if (claim.Lease is not null)
            ApplyLockDelay(claim, context);
        foreach (ClaimPart part in over)
            EndPart(part, claim.Lease is null ? HoldingEnd.MaxHold : HoldingEnd.LeaseExpired, context);
        if (claim.Parts.Count > 0)
            SetEnd(claim);
    }

    private void ApplyLockDelay(Claim claim, in ApplyContext context)
    {
        if (claim.LockDelayUs == 0)
            return;
        foreach (ClaimPart part in claim.Parts)
            Delay(part.Resource, ApplyContext.After(context.LogTimeUs, claim.LockDelayUs), context.Index);
    }

    private void Delay(Resource resource, long untilUs, long entryIndex)
    {
        if (resource.Delay is { } delay)
        {
            if (untilUs > delay.DueUs)
                due.Postpone(delay, untilUs);
            return;
        }
        KeptOutCount++;
        resource.Delay = new LockDelay(resource, entryIndex) { DueUs = untilUs };
        due.Add(resource.Delay);
    }

    private void EndDelay(LockDelay delay)
    {
        KeptOutCount--;
        due.Remove(delay);
        delay.Resource.Delay = null;
        Touch(delay.Resource);
    }
}
