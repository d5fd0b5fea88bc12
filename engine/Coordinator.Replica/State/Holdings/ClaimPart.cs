namespace Coordinator.Replica.State;

internal enum HoldingMode : byte
{
    Exclusive,
    Shared,
    Permits,

    /// <summary>Beside shared ones, but held by one claim at a time: nothing is in the way of its upgrade but readers.</summary>
    Upgradeable,
}

/// <summary>What a claim is to one resource: a place in its queue, then a holding.</summary>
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

    /// <summary>Of a semaphore; otherwise 0.</summary>
    public int Permits { get; }

    /// <summary>The lowest token held on the resource when this was granted (rule 18).</summary>
    public long Floor { get; set; }

    /// <summary>By which the session entered this holding again; null: none.</summary>
    public List<Reentry>? Reentries { get; set; }

    /// <summary>The hold of the acquire itself is over: it is held for those alone that have entered it again.</summary>
    public bool IsOwnOver { get; set; }

    /// <summary>The acquire's own hold doesn't need it exclusive any more.</summary>
    public bool IsOwnShared { get; set; }

    /// <summary>How often the session holds it.</summary>
    public int Holds => (IsOwnOver ? 0 : 1) + (Reentries?.Count ?? 0);

    /// <summary>Of an exclusive holding: whether one of its holds still needs it to be that.</summary>
    public bool IsNeededExclusive => (!IsOwnOver && !IsOwnShared) || (Reentries?.Exists(reentry => !reentry.IsShared) ?? false);

    /// <summary>Somebody has asked the holder to let go.</summary>
    public AskedToRelease? Asked { get; set; }

    /// <summary>In the resource's queue, then among its holders.</summary>
    public LinkedListNode<ClaimPart> Place { get; }

    /// <summary>Ends one of several holds.</summary>
    /// <param name="acquireRequestId">0: the one that was entered last.</param>
    /// <param name="prefersNameless">Without a name it is one without a name, if there is any: the others will be named.</param>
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

    /// <summary>One of its holds needs it no longer exclusive.</summary>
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

    /// <summary>Below 0: none, or the acquire's own.</summary>
    private int FindReentry(long requestId) =>
        requestId == 0 || Reentries is null ? -1 : Reentries.FindIndex(reentry => reentry.RequestId == requestId);
}

/// <summary>One more hold of what the session holds already.</summary>
/// <param name="RequestId">Of its acquire; 0: it had none.</param>
/// <param name="IsShared">Whether it is content with a shared holding. Below feature level 9 nobody knows: false.</param>
/// <param name="EndsUs">Log time. 0: of an earlier feature level or program, and ends with the acquire's own.</param>
internal readonly record struct Reentry(long RequestId, bool IsShared, long EndsUs = 0);

internal sealed record AskedToRelease(string Reason, long SinceUs);
