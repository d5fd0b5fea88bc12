using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Ends grants, whatever the cause, and frees their resources.</summary>
internal sealed partial class LockTable
{
    private void EndHolding(LockClaim claim, HoldingEnd end, in EntryApplyContext context)
    {
        while (claim.Parts.Count > 0)
            EndPart(claim.Parts[0], end, context);
    }

    /// <summary>Ends the grant of one resource.</summary>
    /// <param name="isFreeAtOnce">
    /// Whether to ignore the minimum hold time, because the release is forced or the client never received the grant.
    /// </param>
    /// <param name="endedBy">The caller that forced the release.</param>
    private void EndPart(PerResourceLockClaim part, HoldingEnd end, in EntryApplyContext context, bool isFreeAtOnce = false, string endedBy = "")
    {
        LockClaim claim = part.Claim;
        if (context.Level >= FeatureLevels.TimesOfDay)
            Ended.Add(part, end, endedBy, context);

        jobs.End(part.Resource, claim.Token, result: null, context);
        RemoveHolder(part);
        if (!isFreeAtOnce)
            _delays.ApplyMinimumHold(part, context);
        // If the lock was downgraded before its minimum hold time ended, a delay is still blocking it. End that delay,
        // because the lock must become free immediately.
        else if (LockDelayTable.IsWithinMinimumHold(claim, context) && part.Resource.Delay is { } delay)
            EndDelay(delay);

        Touch(part.Resource);
        NoteElection(part.Resource);

        // If the session was waiting to upgrade this read lock, fail that upgrade request, because the session no
        // longer holds the read lock.
        if (part.Mode is LockMode.Shared or LockMode.Upgradeable
            && part.Resource.Queue.First?.Value.Claim is { IsUpgrade: true } upgrade
            && ReferenceEquals(upgrade.Session, claim.Session))
        {
            EndWait(upgrade, StoredCommandResult.Rejected(ErrorCode.LockNotHeld), context);
        }
    }

    private void RemoveHolder(PerResourceLockClaim part)
    {
        LockClaim claim = part.Claim;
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
        if (claim.Lease is { } lease)
            Leases.Remove(lease);
    }

    private void EndOverdueHolding(LockClaim claim, in EntryApplyContext context)
    {
        long nowUs = context.LogTimeUs;
        PerResourceLockClaim[] over = [.. claim.Parts.Where(part => claim.Lease is not null || EndOf(part) <= nowUs)];
        foreach (PerResourceLockClaim part in over)
        {
            ReportHoldingEnded(
                part, claim.Lease is null ? HoldingEndReason.MaxHoldPassed : HoldingEndReason.LeaseExpired, context);
        }

        if (claim.Lease is not null)
            _delays.ApplyLockDelay(claim, context);
        foreach (PerResourceLockClaim part in over)
            EndPart(part, claim.Lease is null ? HoldingEnd.MaxHold : HoldingEnd.LeaseExpired, context);
        if (claim.Parts.Count > 0)
            SetEnd(claim);
    }
}
