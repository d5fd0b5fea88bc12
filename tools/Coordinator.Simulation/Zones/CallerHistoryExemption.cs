namespace Coordinator.Simulation.Zones;

/// <summary>
/// An exception that the guarantees page states for lost commits. Each one applies only if the earlier observation was
/// confirmed by such commits, and none allows a token or revision to repeat.
/// </summary>
public sealed record CallerHistoryExemption(string Name, Func<CallerHistory, CallerHistoryViolation, LostInterval, bool> AppliesTo)
{
    /// <summary>The documented wait, which is repeated here so that a shorter one is noticed.</summary>
    private const long DefaultTtlUs = 10_000_000;

    public static readonly CallerHistoryExemption NoActiveHost = new(
        "no host was active when the copy was made", (_, violation, loss) => !loss.HadActiveHost && ConcernsGrants(violation));

    public static readonly CallerHistoryExemption UnknownHost = new(
        "a host that the copy does not show started a run, or granted a TTL above the default", IsByUnknownHost);

    public static IReadOnlyList<CallerHistoryExemption> All { get; } = [NoActiveHost, UnknownHost];

    private static bool ConcernsGrants(CallerHistoryViolation violation) =>
        violation.Invariant is CallerHistoryViolation.NoOverlap or CallerHistoryViolation.NoRepeatedRun;

    private static bool IsByUnknownHost(CallerHistory history, CallerHistoryViolation violation, LostInterval loss)
    {
        if (!ConcernsGrants(violation) || violation.FormerGrant is { TtlUs: <= DefaultTtlUs })
            return false;

        return history.Arrivals.Any(arrival => loss.Intersects(arrival.FromUs, arrival.ConnectedUs) && arrival.FromUs <= violation.EarlierToUs);
    }
}
