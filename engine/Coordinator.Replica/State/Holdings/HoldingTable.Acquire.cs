using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Handles acquires, which are either granted immediately or queued.</summary>
internal sealed partial class HoldingTable
{
    public OperationResult Acquire(Session session, AcquireLock acquire, long requestId, in ApplyContext context)
    {
        Claim claim = MakeClaim(session, acquire, requestId, context);
        if (claim.IsUpgrade && UpgradeRefusal(session, claim.Parts[0].Resource) is { } noUpgrade)
            return noUpgrade;
        for (int i = 0; i < claim.Parts.Count; i++)
        {
            ClaimPart part = claim.Parts[i];
            // A session can have several grants of a semaphore, but only one grant of a lock.
            if (part.Mode != HoldingMode.Permits && !claim.IsUpgrade && OwnClaimTo(part, acquire, requestId, context) is { } own)
                return own;
            if (!part.Resource.IsIdle && part.Resource.Limit != LimitOf(acquire, i))
                return OperationResult.Refused(ErrorCode.LimitMismatch);
        }
        // An upgrade replaces the shared grant, so it does not count as another one.
        bool isOneMore = !claim.IsUpgrade || context.Level < FeatureLevels.HoldsApart;
        if (isOneMore && session.ResourceCount + claim.Parts.Count > settings.HoldingsPerSession)
            return OperationResult.Refused(ErrorCode.TooManyHoldings);

        bool isFree = IsFree(claim, context);
        if (!isFree)
            AskForKept(claim, context);
        if (!isFree && LineRefusal(claim, acquire, context) is { } refused)
            return refused;
        // A minimum hold time leaves a delay that outlives the session, so the number of such delays is limited.
        if (claim.AtLeastUs > 0 && KeptOutCount >= KeptOutMax)
            return OperationResult.Refused(ErrorCode.ConfigurationFull);
        if (!claim.IsUpgrade && quotas.Binds(context.Caller) && FindExceeded(claim, session.Owner, waits: !isFree) is { } exceeded)
            return OperationResult.Exceeds(exceeded);
        for (int i = 0; i < claim.Parts.Count; i++)
            Adopt(claim.Parts[i].Resource, LimitOf(acquire, i));
        if (isFree)
            return Grant(claim, context);
        Enqueue(claim, context.LogTimeUs);
        return OperationResult.Queued;
    }

    private ExceededQuota? FindExceeded(Claim claim, Principal owner, bool waits) =>
        quotas.FindExceeded(owner, ledger => claim.Parts.ForEach(part => ledger.Count(part, waits, 1)));

    private Claim MakeClaim(Session session, AcquireLock acquire, long requestId, in ApplyContext context)
    {
        var claim = new Claim(context.Index, session)
        {
            RequestId = requestId,
            Label = acquire.Label,
            TraceId = acquire.TraceId,
            Value = acquire.Value,
            MaxHoldUs = acquire.MaxHoldUs,
            LockDelayUs = acquire.LockDelayUs,
            AtLeastUs = acquire.AtLeastUs,
            IsUpgrade = acquire.Upgrade && !acquire.Upgradeable,
            UpgradedRequestId = acquire.Upgrade && context.Level >= FeatureLevels.HoldsApart ? Math.Max(0, acquire.UpgradedRequestId) : 0,
            IsConcurrent = acquire.Concurrent,
            IsKept = CanBeKept(acquire),
            SinceUs = context.LogTimeUs,
            DueUs = acquire.WaitUs > 0 ? ApplyContext.After(context.LogTimeUs, acquire.WaitUs) : long.MaxValue,
        };
        claim.Parts.Add(MakePart(claim, acquire.Kind, acquire.Name, acquire.Shared, acquire.Permits));
        if (acquire.Upgradeable)
            claim.Parts[0].Mode = HoldingMode.Upgradeable;
        foreach (AlsoAcquire also in acquire.Also)
            claim.Parts.Add(MakePart(claim, also.Kind, also.Name, also.Shared, also.Permits));
        return claim;
    }

    // A new resource is added to the table only after the acquire is known to succeed or wait.
    private ClaimPart MakePart(Claim claim, HoldingKind kind, string name, bool isShared, int permits) => new(
        claim,
        Find(kind, name) ?? new Resource(kind, name),
        kind == HoldingKind.Semaphore ? HoldingMode.Permits : isShared ? HoldingMode.Shared : HoldingMode.Exclusive,
        permits);

    private static int LimitOf(AcquireLock acquire, int part) => part == 0 ? acquire.Limit : acquire.Also[part - 1].Limit;

    private void Adopt(Resource resource, int limit)
    {
        if (Find(resource.Kind, resource.Name) is null)
            Remember(resource);
        if (resource.IsIdle)
            resource.Limit = limit;
    }

    /// <summary>
    /// Returns the result for a session that already holds or waits for the lock, or <see langword="null"/> if it does
    /// neither.
    /// </summary>
    private OperationResult? OwnClaimTo(ClaimPart part, AcquireLock acquire, long requestId, in ApplyContext context)
    {
        if (part.Claim.Session!.FirstHoldingOf(part.Resource) is { } held)
        {
            bool isEnough = held.Mode == HoldingMode.Exclusive || part.Mode == HoldingMode.Shared;
            return acquire.Reentrant && isEnough ? Reenter(held, acquire, requestId, context) : AlreadyHeld(held);
        }
        // Reject a second wait like a second grant, because it could be granted only after the session itself released
        // the lock. A retry of the waiting request was already recognized by its ID.
        return part.Claim.Session.WaitsFor(part.Resource) ? OperationResult.Refused(ErrorCode.LockAlreadyHeld) : null;
    }

    private OperationResult Reenter(ClaimPart held, AcquireLock acquire, long requestId, in ApplyContext context)
    {
        if (held.Holds >= settings.ReentriesPerHolding)
            return OperationResult.Refused(ErrorCode.TooManyReentries);
        bool isApart = context.Level >= FeatureLevels.HoldsApart;
        // Earlier clients assume that all holds end with the first one, so they must not get an end time of their own.
        long endsUs = context.Level >= FeatureLevels.HoldTimesApart && acquire.OwnEnd ? EndOfHold(acquire.MaxHoldUs, context.LogTimeUs) : 0;
        (held.Reentries ??= []).Add(new Reentry(requestId, isApart && acquire.Shared, endsUs));
        SetEnd(held.Claim);
        size.Count(held.Claim);
        // If the holder dies, it is unknown which hold was active, so use the longest delay.
        if (isApart)
            held.Claim.LockDelayUs = Math.Max(held.Claim.LockDelayUs, acquire.LockDelayUs);
        return Entered(held, requestId);
    }

    private static OperationResult Entered(ClaimPart held, long requestId) =>
        AsItIs(new OperationResult(ErrorCode.Ok, Outcome.Granted, held.Claim.Token, held.Floor, Holds: held.Holds), held, requestId);

    /// <summary>Adds the fields that are reported for a reentrant acquire but are not stored.</summary>
    /// <param name="entered">The reentered part, or <see langword="null"/> if the hold has ended.</param>
    public static OperationResult AsItIs(OperationResult result, ClaimPart? entered, long requestId) => result with
    {
        HasOwnEnd = entered?.Reentries?.Find(reentry => reentry.RequestId == requestId) is { EndsUs: not 0 },
        IsAwaited = entered is { Resource.Queue.Count: > 0 },
    };

    private static OperationResult AlreadyHeld(ClaimPart held) =>
        OperationResult.Refused(ErrorCode.LockAlreadyHeld) with { Token = held.Claim.Token, Floor = held.Floor };

    private bool IsFree(Claim claim, in ApplyContext context)
    {
        if (_heldBack is not null)
            return false;
        foreach (ClaimPart part in claim.Parts)
        {
            if (!Fits(part))
                return false;
        }
        foreach (ClaimPart part in claim.Parts)
        {
            if (!claim.IsUpgrade && !PassesQueue(part, context))
                return false;
        }
        return true;
    }

    private static bool Fits(ClaimPart part) => part.Mode != HoldingMode.Permits || !part.Resource.IsIdle
        ? part.Resource.HasRoomFor(part)
        : part.Resource.Delay is null;

    /// <summary>Returns the reason why a claim cannot be queued, or <see langword="null"/> if it can.</summary>
    private OperationResult? LineRefusal(Claim claim, AcquireLock acquire, in ApplyContext context)
    {
        // A job run never waits. A session that caches the lock has been asked to release it, so the next attempt
        // succeeds.
        if (acquire.WaitUs == 0 && (acquire.Run is not null || !AwaitsKept(claim, context)))
            return NotGranted;
        foreach (ClaimPart part in claim.Parts)
        {
            if (part.Resource.Queue.Count >= settings.WaitersPerResource)
                return OperationResult.Refused(ErrorCode.TooManyWaiters);
        }
        return WaitGraph.ClosesCycle(claim, context.Level)
            ? OperationResult.Refused(ErrorCode.DeadlockDetected)
            : null;
    }

    private static OperationResult? UpgradeRefusal(Session session, Resource resource)
    {
        if (session.FirstHoldingOf(resource) is not { } held)
            return OperationResult.Refused(ErrorCode.LockNotHeld);
        if (held.Mode == HoldingMode.Exclusive)
            return AlreadyHeld(held);
        // The upgradeable holder and another reader that upgrades would each wait for the other to release.
        return resource.Queue.First is { Value.Claim.IsUpgrade: true } || (resource.Upgradeable ?? held) != held
            ? OperationResult.Refused(ErrorCode.UpgradeInProgress)
            : null;
    }

    // Replaces the shared grant with the exclusive one, which has a new token (rule 18) and the same number of holds.
    private void ReplaceUpgraded(Claim upgrade, in ApplyContext context)
    {
        ClaimPart part = upgrade.Parts[0];
        ClaimPart shared = upgrade.Session!.FirstHoldingOf(part.Resource)
            ?? throw new InvalidOperationException(
                $"Entry {context.Index} upgrades '{part.Resource.Name}', which session {upgrade.Session.Id} does not hold.");
        part.Reentries = shared.Reentries;
        if (context.Level >= FeatureLevels.HoldsApart)
            TakeOver(shared, part, context);
        upgrade.UpgradedFrom = shared.Claim.Token;
        upgrade.WasUpgradeable = shared.Mode == HoldingMode.Upgradeable;
        jobs.GoOn(part.Resource, shared.Claim.Token, context.Index);
        if (context.Level >= FeatureLevels.TimesOfDay)
            Ended.Add(shared, HoldingEnd.Upgraded, endedBy: "", context);
        TakeOut(shared);
    }

    /// <summary>
    /// Moves the shared grant's holds to the upgrade. The upgraded hold becomes the upgrade's own hold, and the others
    /// stay shared.
    /// </summary>
    private static void TakeOver(ClaimPart shared, ClaimPart upgraded, in ApplyContext context)
    {
        Claim before = shared.Claim;
        Claim upgrade = upgraded.Claim;
        upgrade.LockDelayUs = Math.Max(upgrade.LockDelayUs, before.LockDelayUs);
        long endsUs = context.Level >= FeatureLevels.HoldTimesApart ? EndOfOwn(before) : 0;
        List<Reentry> holds =
            [.. (shared.Reentries ?? []).Select(reentry => reentry with { IsShared = true, EndsUs = reentry.EndsUs == 0 ? endsUs : reentry.EndsUs })];
        if (!shared.IsOwnOver)
            holds.Insert(0, new Reentry(before.RequestId, IsShared: true, endsUs));
        int own = upgrade.UpgradedRequestId == 0 ? 0 : holds.FindIndex(hold => hold.RequestId == upgrade.UpgradedRequestId);
        holds.RemoveAt(Math.Max(own, 0));
        upgraded.Reentries = holds.Count == 0 ? null : holds;
    }
}
