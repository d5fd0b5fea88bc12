using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>One acquire's wait for one resource, then its holding; as the entries' results tell.</summary>
internal sealed class ObservedClaim
{
    public required HoldingView View { get; init; }

    /// <summary>The index of the acquire.</summary>
    public required long WaitIndex { get; init; }

    /// <summary>0: a lease.</summary>
    public required long SessionId { get; init; }

    public long RequestId { get; init; }

    /// <summary>Of an upgrade: the request whose hold becomes exclusive.</summary>
    public long UpgradedRequestId { get; init; }

    /// <summary>Which of the request's resources this is, from 0.</summary>
    public int Position { get; init; }

    /// <summary>Whether the request names more than one resource.</summary>
    public bool IsOneOfSeveral { get; init; }

    public bool IsShared { get; set; }

    /// <summary>Shared, with the right to an upgrade.</summary>
    public bool IsUpgradeable { get; set; }

    /// <summary>Of an upgrade that was granted: it has that right again when it is shared again.</summary>
    public bool WasUpgradeable { get; set; }

    /// <summary>Of a semaphore; otherwise 0.</summary>
    public int Permits { get; init; }

    /// <summary>Of a semaphore, as of the last entry.</summary>
    public int Limit { get; set; }

    public bool IsUpgrade { get; init; }

    public bool IsConcurrent { get; init; }

    /// <summary>After the grant; 0: for ever.</summary>
    public long MaxHoldUs { get; init; }

    public long LockDelayUs { get; set; }

    /// <summary>After the grant nobody else gets it for so long.</summary>
    public long AtLeastUs { get; init; }

    /// <summary>The log time at which the request was queued or, once it is held, granted.</summary>
    public long SinceUs { get; set; }

    /// <summary>Of an election: what its leader publishes.</summary>
    public string Value { get; set; } = "";

    /// <summary>Its session may hold it unused: it is asked to let go when another one wants it.</summary>
    public bool IsKept { get; set; }

    /// <summary>Its holder was asked to let go.</summary>
    public bool IsAsked { get; set; }

    /// <summary>0: it waits.</summary>
    public long Token { get; set; }

    public long Floor { get; set; }

    /// <summary>Of a lease.</summary>
    public long TtlUs { get; set; }

    /// <summary>Log time at which the holding ends by itself.</summary>
    public long EndsUs { get; set; } = long.MaxValue;

    /// <summary>As far as the hold of its own acquire is concerned.</summary>
    public long OwnEndsUs { get; set; } = long.MaxValue;

    public bool IsHeld => Token != 0;

    /// <summary>The acquires by which its session holds it once more.</summary>
    public List<(long Request, bool IsShared, long EndsUs)> Entered { get; } = [];

    /// <summary>The hold of its own acquire is over, and only those are left.</summary>
    public bool IsOwnOver { get; set; }

    /// <summary>The hold of its own acquire needs it no longer exclusive.</summary>
    public bool IsOwnShared { get; set; }

    /// <summary>An exclusive holding is given up, not the place.</summary>
    public void MakeShared() => (IsShared, IsUpgradeable, IsKept) = (true, IsUpgradeable || WasUpgradeable, false);

    /// <summary>It lasts as long as the longest of its holds.</summary>
    public void SetEnd() => EndsUs = Entered.Select(one => one.EndsUs).Append(IsOwnOver ? 0 : OwnEndsUs).Max();

    /// <summary>One of its holds is over.</summary>
    /// <param name="request">0: that of the latest.</param>
    /// <returns>Whether it was the last one whose time was not over.</returns>
    public bool EndHold(long request, long logTimeUs)
    {
        // Without a name one without a name, where there is any.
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

    /// <summary>One of its holds needs it no longer exclusive.</summary>
    public void ShareHold(long request)
    {
        int entered = Entered.FindIndex(one => one.Request == request);
        if (entered < 0)
            IsOwnShared = true;
        else
            Entered[entered] = Entered[entered] with { IsShared = true };
        IsKept = false;
        ShareUnlessNeeded();
    }

    private void ShareUnlessNeeded()
    {
        if ((IsOwnOver || IsOwnShared) && !IsShared && (IsOwnShared || Entered.Count > 0) && Entered.TrueForAll(one => one.IsShared))
            MakeShared();
    }

    public override string ToString() =>
        $"{View} by session {SessionId}, request {RequestId}, entry {WaitIndex}{(IsHeld ? $", token {Token}" : "")}";

    public static IEnumerable<ObservedClaim> Of(Command command, long index, Func<HoldingKind, string, HoldingView> view)
    {
        AcquireLock acquire = command.AcquireLock;
        HoldingView first = view(acquire.Kind, acquire.Name);
        yield return Of(command, index, 0, first, acquire.Shared, acquire.Permits, acquire.Limit);
        for (int i = 0; i < acquire.Also.Count; i++)
        {
            AlsoAcquire also = acquire.Also[i];
            yield return Of(command, index, i + 1, view(also.Kind, also.Name), also.Shared, also.Permits, also.Limit);
        }
    }

    private static ObservedClaim Of(Command command, long index, int position, HoldingView view, bool shared, int permits, int limit) => new()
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
