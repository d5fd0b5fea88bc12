namespace Coordinator.Replica.State;

internal enum HoldingMode : byte
{
    Exclusive,
    Shared,
    Permits,

    /// <summary>
    /// Compatible with shared holders, but held by only one claim at a time. Only readers can block its upgrade.
    /// </summary>
    Upgradeable,
}

/// <summary>A claim's relationship to one resource, first as a waiter in its queue and then as a holder.</summary>
internal sealed class ClaimPart
{
    public ClaimPart(Claim claim, Resource resource, HoldingMode mode, int permits = 0)
    {
        Claim = claim;
        Resource = resource;
        Mode = mode;
        Permits = permits;
        Place = new LinkedListNode<ClaimPart>(this);
    }

    public Claim Claim { get; }

    public Resource Resource { get; }

    public HoldingMode Mode { get; set; }

    /// <summary>The number of permits for a semaphore, and otherwise 0.</summary>
    public int Permits { get; }

    /// <summary>The lowest token that was held on the resource when this part was granted (rule 18).</summary>
    public long Floor { get; set; }

    /// <summary>The session's additional reentrant holds, or <see langword="null"/> if there are none.</summary>
    public List<Reentry>? Reentries { get; set; }

    /// <summary>Whether the original acquire's hold has ended, so that only reentrant holds keep the lock.</summary>
    public bool IsOwnOver { get; set; }

    /// <summary>Whether the original acquire's hold no longer needs exclusive access.</summary>
    public bool IsOwnShared { get; set; }

    /// <summary>The number of holds that the session has.</summary>
    public int Holds => (IsOwnOver ? 0 : 1) + (Reentries?.Count ?? 0);

    /// <summary>For an exclusive grant, whether any of its holds still needs exclusive access.</summary>
    public bool IsNeededExclusive => (!IsOwnOver && !IsOwnShared) || (Reentries?.Exists(reentry => !reentry.IsShared) ?? false);

    /// <summary>The pending request for the holder to release, if any.</summary>
    public AskedToRelease? Asked { get; set; }

    /// <summary>The part's node in the resource's queue or list of holders.</summary>
    public LinkedListNode<ClaimPart> Place { get; }

    /// <summary>Ends one of several holds.</summary>
    /// <param name="acquireRequestId">The request ID of the hold, or 0 for the most recent hold.</param>
    /// <param name="prefersNameless">
    /// Whether an ID of 0 prefers a hold that has no request ID, because the other holds will be released by their IDs.
    /// </param>
    public void EndHold(long acquireRequestId, bool prefersNameless)
    {
        int reentry = FindReentry(acquireRequestId);
        if (acquireRequestId == 0 && prefersNameless)
            reentry = Reentries?.FindLastIndex(one => one.RequestId == 0) ?? -1;
        if (reentry < 0 && acquireRequestId != 0 && !IsOwnOver)
            IsOwnOver = true;
        else
            Reentries!.RemoveAt(reentry < 0 ? Reentries.Count - 1 : reentry);
    }

    /// <summary>Marks one hold as no longer needing exclusive access.</summary>
    public void ShareHold(long acquireRequestId)
    {
        int reentry = FindReentry(acquireRequestId);
        if (reentry < 0)
            IsOwnShared = true;
        else
            Reentries![reentry] = Reentries[reentry] with { IsShared = true };
    }

    public bool IsExclusiveFor(long acquireRequestId) =>
        FindReentry(acquireRequestId) is >= 0 and var reentry ? !Reentries![reentry].IsShared : !IsOwnOver && !IsOwnShared;

    /// <summary>
    /// Returns the index of a reentrant hold, or a negative value if the ID is unknown or belongs to the original
    /// acquire.
    /// </summary>
    private int FindReentry(long requestId) =>
        requestId == 0 || Reentries is null ? -1 : Reentries.FindIndex(reentry => reentry.RequestId == requestId);
}

/// <summary>An additional hold on a lock that the session already holds.</summary>
/// <param name="RequestId">The request ID of its acquire, or 0 if it had none.</param>
/// <param name="IsShared">
/// Whether shared access is sufficient. Always <see langword="false"/> below feature level 9, where it is not recorded.
/// </param>
/// <param name="EndsUs">
/// The log time at which the hold ends. It is 0 for an earlier feature level or client, and the hold then ends with the
/// original hold.
/// </param>
internal readonly record struct Reentry(long RequestId, bool IsShared, long EndsUs = 0);

internal sealed record AskedToRelease(string Reason, long SinceUs);
