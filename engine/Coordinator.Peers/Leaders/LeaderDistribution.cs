namespace Coordinator.Grains;

/// <summary>
/// How many groups each silo led at one moment, and what should move. Only made while no group lacks a voter. Invariant:
/// any later event that could change a leader makes it out of date.
/// </summary>
/// <param name="Led">How many groups each silo leads that could lead now.</param>
internal sealed record LeaderDistribution(LeaderBalancePlan Plan, IReadOnlyDictionary<string, int> Led, long Changes)
{
    /// <returns>Null: some group lacks a voter, or a learner is behind.</returns>
    public static LeaderDistribution? At(LeaderBalancerContext silo, IReadOnlyList<HostedGroup> groups)
    {
        // Read before what it counts: a change in between makes this out of date.
        long changes = ChangesOf(groups);
        var led = silo.AvailableSilos().ToDictionary(one => one, _ => 0, StringComparer.Ordinal);
        int unknown = 0;
        var movable = new List<MovableGroup>();
        // Not always the same group first: one that is never seen to be led by another would keep all others waiting.
        int first = Random.Shared.Next(groups.Count);
        foreach (HostedGroup group in groups.Skip(first).Concat(groups.Take(first)))
        {
            GroupView view = group.View();
            if (!view.AllCaughtUp)
                return null;
            if (LeaderOf(silo, group, view) is not { } leader)
            {
                unknown++;
                continue;
            }
            if (led.TryGetValue(leader, out int count))
                led[leader] = count + 1;
            if (view.Members.All(member => member.Voter && !member.Outgoing))
            {
                movable.Add(new MovableGroup(
                    view.Group, leader, [.. view.Members.Select(member => silo.SiloOf(group, member)).OfType<string>()]));
            }
        }
        return new LeaderDistribution(LeaderBalancePlanner.Plan(silo.Id, led, unknown, movable), led, changes);
    }

    public bool IsUpToDate(LeaderBalancerContext silo, IReadOnlyList<HostedGroup> groups) => ChangesOf(groups) == Changes
        && silo.AvailableSilos().Order(StringComparer.Ordinal).SequenceEqual(Led.Keys.Order(StringComparer.Ordinal));

    /// <summary>Whether leaders have moved between the two.</summary>
    public bool DiffersFrom(LeaderDistribution other) => Led.Count != other.Led.Count || Led.Except(other.Led).Any();

    private static long ChangesOf(IReadOnlyList<HostedGroup> groups) => groups.Sum(group => group.Gateway.Changes);

    /// <summary>
    /// The silo that reports itself as the leader's; null: the last elected leader has not been heard of.
    /// </summary>
    private static string? LeaderOf(LeaderBalancerContext silo, HostedGroup group, GroupView view) =>
        view.Members.FirstOrDefault(member => member.PeerId == view.Leader.Value) is { } leader
            && view.FactOf(leader) is { } fact && PeerStatusReport.Leads(fact) ? silo.SiloOf(group, leader) : null;
}
