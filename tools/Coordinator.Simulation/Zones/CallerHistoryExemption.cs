namespace Coordinator.Simulation.Zones;

/// <summary>
/// An exception that the guarantees page states for failovers. Each one applies only if the earlier observation was
/// confirmed by commits that the failover lost.
/// </summary>
public sealed record CallerHistoryExemption(string Name, Func<CallerHistory, CallerHistoryViolation, LostInterval, bool> AppliesTo)
{
    /// <summary>The documented minimum, which is repeated here so that a shorter period is noticed.</summary>
    private const long MinGracePeriodUs = 60_000_000;

    public static readonly CallerHistoryExemption LongerTtl = new("the lost writes used a longer TTL than the remaining data", HasLongerTtl);

    public static readonly CallerHistoryExemption UnknownHost = new(
        "a host started or returned after replication had stopped",
        (history, violation, loss) => history.Arrivals.Any(
            arrival => loss.Intersects(arrival.FromUs, arrival.ConnectedUs) && arrival.FromUs <= violation.EarlierToUs));

    public static IReadOnlyList<CallerHistoryExemption> All { get; } = [LongerTtl, UnknownHost];

    private static bool HasLongerTtl(CallerHistory history, CallerHistoryViolation violation, LostInterval loss)
    {
        if (violation.FormerGrant is not { TtlUs: > MinGracePeriodUs } former)
            return false;

        bool isLease = former.Kind == GrantKind.Lease;
        IEnumerable<ObservedGrant> replicated = history.Grants.Where(grant => !history.Losses.Any(lost => lost.Intersects(grant.RequestedUs, grant.GrantedUs)));
        return !replicated.Any(grant => grant.GrantedUs < loss.FromUs && grant.Kind == GrantKind.Lease == isLease && grant.TtlUs >= former.TtlUs);
    }
}
