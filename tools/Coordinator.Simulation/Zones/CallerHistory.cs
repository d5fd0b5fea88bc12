namespace Coordinator.Simulation.Zones;

/// <summary>
/// The grants and writes that callers observed during database failovers, and the injected faults. All times are
/// microseconds on one clock. The history contains none of Coordinator's own state.
/// </summary>
public sealed class CallerHistory
{
    public IList<ObservedGrant> Grants { get; } = [];

    public IList<ObservedWrite> Writes { get; } = [];

    /// <summary>One interval for each failover or restore that lost commits.</summary>
    public IList<LostInterval> Losses { get; } = [];

    /// <summary>One interval for each start of a process, and for each return after 15 s without contact.</summary>
    public IList<HostArrival> Arrivals { get; } = [];
}

public enum GrantKind
{
    Lock,
    Lease,
    JobRun,
}

/// <summary>One grant as its holder observed it.</summary>
/// <param name="Token">The fencing token, which is also the ID of a lease.</param>
/// <param name="TtlUs">The TTL of the lease or of the holder's session.</param>
/// <param name="GrantedUs">The time at which the holder received the grant.</param>
/// <param name="EndedUs">The time at which the holder stopped relying on the grant.</param>
public sealed record ObservedGrant(GrantKind Kind, string Name, string Holder, long Token, long TtlUs, long RequestedUs, long GrantedUs, long EndedUs)
{
    /// <summary>The due time and attempt of a job run, or null for other grants.</summary>
    public string? Run { get; init; }
}

/// <summary>One confirmed write of a setting.</summary>
public sealed record ObservedWrite(string Writer, long Revision, long RequestedUs, long ConfirmedUs);

/// <summary>The time from the last commit in a standby or snapshot until a server starts on that copy.</summary>
public sealed record LostInterval(long FromUs, long PromotedUs)
{
    /// <summary>Whether any host was running, or had failed without notice, when the copy was made.</summary>
    public bool HadActiveHost { get; init; } = true;

    public bool Intersects(long fromUs, long toUs) => fromUs <= PromotedUs && toUs >= FromUs;
}

/// <summary>The time from the start or return of a process until it has certainly reached its database.</summary>
public sealed record HostArrival(string Host, long FromUs, long ConnectedUs);
