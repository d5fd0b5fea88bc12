namespace Coordinator.Grains;

/// <summary>
/// Decides which leaderships a silo gives to others, so that all silos lead about as many groups. Pure. Invariants: of
/// silos that know the same, only one gives any away; a difference of one stays; no silo is given so many at once that it
/// would have to give some back, even if two silos give it some at the same time without knowing of each other.
/// </summary>
internal static class LeaderBalancePlanner
{
    private const int DifferenceMin = 2;

    /// <summary>
    /// One part in this many of the difference is moved at once: what is known of the other silos may be old.
    /// </summary>
    private const int PartAtOnce = 4;

    /// <param name="own">The silo that decides.</param>
    /// <param name="led">How many groups each available silo leads, this one included.</param>
    /// <param name="unknown">
    /// How many groups have no known leader. They count for whichever silo would receive a leader.
    /// </param>
    /// <param name="movable">Groups that another silo could lead at once.</param>
    public static LeaderBalancePlan Plan(
        string own, IReadOnlyDictionary<string, int> led, int unknown, IReadOnlyList<MovableGroup> movable)
    {
        // Only the silo that leads most gives any away: two at a time would both fill the same silo.
        string? giver = movable
            .Where(group => led.TryGetValue(group.Leader, out int mine)
                && group.Silos.Any(silo => led.TryGetValue(silo, out int theirs) && mine - theirs - unknown >= DifferenceMin))
            .Select(group => group.Leader).Distinct()
            .OrderByDescending(silo => led[silo]).ThenBy(silo => silo, StringComparer.Ordinal)
            .FirstOrDefault();
        return new LeaderBalancePlan(giver is not null, giver == own ? Steps(own, led, unknown, movable) : []);
    }

    private static List<LeaderMove> Steps(
        string own, IReadOnlyDictionary<string, int> led, int unknown, IReadOnlyList<MovableGroup> movable)
    {
        var counts = new Dictionary<string, int>(led, StringComparer.Ordinal);
        List<MovableGroup> left = [.. movable.Where(group => group.Leader == own)];
        List<LeaderMove> steps = [];
        for (int stepsMax = 1; steps.Count < stepsMax && Step(own, counts, unknown, left) is { } step;)
        {
            if (steps.Count == 0)
                stepsMax = Math.Max(1, step.Difference / PartAtOnce);
            steps.Add(step);
            counts[own]--;
            counts[step.Silo]++;
            left.RemoveAll(group => group.Group == step.Group);
        }
        return steps;
    }

    private static LeaderMove? Step(string own, Dictionary<string, int> led, int unknown, List<MovableGroup> left)
    {
        foreach ((string silo, int theirs) in led.OrderBy(one => one.Value).ThenBy(one => one.Key, StringComparer.Ordinal))
        {
            int difference = led[own] - theirs - unknown;
            if (difference < DifferenceMin)
                return null;
            if (left.FirstOrDefault(group => group.Silos.Contains(silo)) is { } group)
                return new LeaderMove(group.Group, silo, difference);
        }
        return null;
    }
}

/// <param name="Leader">The silo that leads it.</param>
/// <param name="Silos">Those that have a voter of it.</param>
internal sealed record MovableGroup(int Group, string Leader, IReadOnlyCollection<string> Silos);

/// <param name="IsUneven">Some silo has leaders to give away; if not this one, another.</param>
/// <param name="Steps">The moves of this silo, in order.</param>
internal sealed record LeaderBalancePlan(bool IsUneven, IReadOnlyList<LeaderMove> Steps);

/// <param name="Difference">How many groups more the giving silo leads, at least.</param>
internal readonly record struct LeaderMove(int Group, string Silo, int Difference);
