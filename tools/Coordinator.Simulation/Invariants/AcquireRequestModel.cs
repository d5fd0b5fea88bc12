using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// The model of one acquire request for one resource, first while it waits and then while it is granted. It is derived
/// from the results of the log entries.
/// </summary>
internal sealed class AcquireRequestModel
{
    public required LockResourceModel View { get; init; }

    /// <summary>The log index of the acquire request.</summary>
    public required long WaitIndex { get; init; }

    /// <summary>The session, or 0 for a lease.</summary>
    public required long SessionId { get; init; }

    public long RequestId { get; init; }

    /// <summary>For an upgrade, the ID of the earlier acquire request whose read lock becomes a write lock.</summary>
    public long UpgradedRequestId { get; init; }

    /// <summary>The zero-based position of this resource in the request.</summary>
    public int Position { get; init; }

    /// <summary>Whether the request names more than one resource.</summary>
    public bool IsOneOfSeveral { get; init; }

    public bool IsShared { get; set; }

    /// <summary>Whether this is an upgradeable read lock.</summary>
    public bool IsUpgradeable { get; set; }

    /// <summary>
    /// For a granted upgrade to a write lock, whether a downgrade turns it back into an upgradeable read lock.
    /// </summary>
    public bool WasUpgradeable { get; set; }

    /// <summary>The number of permits for a semaphore, and otherwise 0.</summary>
    public int Permits { get; init; }

    /// <summary>For a semaphore, its limit as of the last entry.</summary>
    public int Limit { get; set; }

    public bool IsUpgrade { get; init; }

    public bool IsConcurrent { get; init; }

    /// <summary>The maximum hold time after the grant, or 0 for no limit.</summary>
    public long MaxHoldUs { get; init; }

    public long LockDelayUs { get; set; }

    /// <summary>
    /// The minimum hold time, counted from the grant. No other request can acquire the resource during this time.
    /// </summary>
    public long AtLeastUs { get; init; }

    /// <summary>
    /// The log time at which the request was granted or, if it is still waiting, the log time at which it was queued.
    /// </summary>
    public long SinceUs { get; set; }

    /// <summary>For an election, the value that its leader publishes.</summary>
    public string Value { get; set; } = "";

    /// <summary>
    /// Whether the session can cache the lock. The session is asked to release a cached lock when another session
    /// requests that lock.
    /// </summary>
    public bool IsCacheable { get; set; }

    /// <summary>Whether the holder was asked to release the grant.</summary>
    public bool IsReleaseRequested { get; set; }

    /// <summary>The fencing token, or 0 while the claim is waiting.</summary>
    public long Token { get; set; }

    public long Floor { get; set; }

    /// <summary>The TTL of a lease.</summary>
    public long TtlUs { get; set; }

    /// <summary>The log time at which the grant expires.</summary>
    public long EndsUs { get; set; } = long.MaxValue;

    /// <summary>
    /// The log time at which the maximum hold time of the session's first acquisition of the lock ends.
    /// </summary>
    public long OwnEndsUs { get; set; } = long.MaxValue;

    public bool IsHeld => Token != 0;

    /// <summary>The additional times that the session has acquired this lock reentrantly.</summary>
    public List<(long Request, bool IsShared, long EndsUs)> Entered { get; } = [];

    /// <summary>
    /// Whether the session's first acquisition of the lock has been released, so that only reentrant acquisitions
    /// remain.
    /// </summary>
    public bool IsOwnOver { get; set; }

    /// <summary>
    /// Whether the session's first acquisition of the lock has been downgraded and no longer needs exclusive access.
    /// </summary>
    public bool IsOwnShared { get; set; }

    /// <summary>Downgrades an exclusive grant to a shared grant.</summary>
    public void MakeShared() => (IsShared, IsUpgradeable, IsCacheable) = (true, IsUpgradeable || WasUpgradeable, false);

    /// <summary>Sets the grant's expiration time to the latest expiration time among its acquisitions.</summary>
    public void SetEnd() => EndsUs = Entered.Select(one => one.EndsUs).Append(IsOwnOver ? 0 : OwnEndsUs).Max();

    /// <summary>Releases one of the session's acquisitions of the lock.</summary>
    /// <param name="request">The ID of the acquire request to release, or 0 for the most recent one.</param>
    /// <returns>Whether no unexpired acquisition remains.</returns>
    public bool EndHold(long request, long logTimeUs)
    {
        // A release that specifies no request ID ends an acquisition that has no request ID, if there is one.
        int entered = request == 0 ? Entered.FindLastIndex(one => one.Request == 0) : Entered.FindIndex(one => one.Request == request);
        if (entered < 0 && (request == 0 || IsOwnOver))
            entered = Entered.Count - 1;
        if (entered >= 0)
            Entered.RemoveAt(entered);
        else
            (IsOwnOver, IsUpgradeable, WasUpgradeable) = (true, false, false);
        ShareUnlessNeeded();
        SetEnd();
        return EndsUs <= logTimeUs;
    }

    /// <summary>
    /// Downgrades one of the session's acquisitions of the lock, so that it no longer needs exclusive access.
    /// </summary>
    public void ShareHold(long request)
    {
        int entered = Entered.FindIndex(one => one.Request == request);
        if (entered < 0)
            IsOwnShared = true;
        else
            Entered[entered] = Entered[entered] with { IsShared = true };
        IsCacheable = false;
        ShareUnlessNeeded();
    }

    private void ShareUnlessNeeded()
    {
        if ((IsOwnOver || IsOwnShared) && !IsShared && (IsOwnShared || Entered.Count > 0) && Entered.TrueForAll(one => one.IsShared))
            MakeShared();
    }

    public override string ToString() =>
        $"{View} by session {SessionId}, request {RequestId}, entry {WaitIndex}{(IsHeld ? $", token {Token}" : "")}";

    public static IEnumerable<AcquireRequestModel> Of(Command command, long index, Func<HoldingKind, string, LockResourceModel> view)
    {
        AcquireLock acquire = command.AcquireLock;
        LockResourceModel first = view(acquire.Kind, acquire.Name);
        yield return Of(command, index, 0, first, acquire.Shared, acquire.Permits, acquire.Limit);
        for (int i = 0; i < acquire.Also.Count; i++)
        {
            AlsoAcquire also = acquire.Also[i];
            yield return Of(command, index, i + 1, view(also.Kind, also.Name), also.Shared, also.Permits, also.Limit);
        }
    }

    private static AcquireRequestModel Of(Command command, long index, int position, LockResourceModel view, bool shared, int permits, int limit) => new()
    {
        View = view,
        WaitIndex = index,
        SessionId = command.SessionId,
        RequestId = command.RequestId,
        UpgradedRequestId = command.AcquireLock.UpgradedRequestId,
        Position = position,
        IsOneOfSeveral = command.AcquireLock.Also.Count > 0,
        IsShared = shared,
        Permits = permits,
        Limit = limit,
        IsUpgradeable = command.AcquireLock.Upgradeable,
        IsUpgrade = command.AcquireLock is { Upgrade: true, Upgradeable: false },
        IsConcurrent = command.AcquireLock.Concurrent,
        MaxHoldUs = command.AcquireLock.MaxHoldUs,
        LockDelayUs = command.AcquireLock.LockDelayUs,
        AtLeastUs = command.AcquireLock.AtLeastUs,
        Value = command.AcquireLock.Value,
    };
}
