using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>Waits that an operator should look at.</summary>
/// <param name="Deadlocked">Sessions that have waited for each other for a minute: for none of them an end is in sight.</param>
/// <param name="LongestUs">How long somebody has waited who waits for anything but an election, where a candidate may wait for ever.</param>
public readonly record struct LongWaits(int Deadlocked, long LongestUs)
{
    /// <summary>
    /// A program that does several things at once lets go of one while it waits for the other: such a circle ends soon, by itself. One that was
    /// certain from the beginning is refused by <see cref="WaitGraph"/>.
    /// </summary>
    private const long SettledUs = 60_000_000;

    /// <summary>Costs a walk over all sessions and waits.</summary>
    internal static LongWaits Of(SessionTable sessions, long nowUs)
    {
        long longestUs = 0;
        List<(object From, object To)> edges = [];
        HashSet<Demand> demands = [];
        foreach (Session session in sessions.ById.All())
        {
            for (LinkedListNode<Claim>? wait = session.Waits.First; wait is not null; wait = wait.Next)
            {
                // Candidates wait for as long as another one leads, and work on meanwhile.
                if (wait.Value.Parts[0].Resource.Kind == HoldingKind.Election)
                    continue;
                long waitedUs = nowUs - wait.Value.SinceUs;
                longestUs = Math.Max(longestUs, waitedUs);
                if (waitedUs < SettledUs)
                    continue;
                foreach (ClaimPart part in wait.Value.Parts)
                {
                    var demand = new Demand(part.Resource, part.Mode, part.Permits, session.FirstHoldingOf(part.Resource) is null ? null : session);
                    edges.Add((session, demand));
                    // All who want the same of a resource wait for the same.
                    if (demands.Add(demand))
                        edges.AddRange(HoldersFor(part, demand, nowUs).Select(holder => ((object)demand, (object)holder)));
                }
            }
        }
        return new LongWaits(InCircles(edges).OfType<Session>().Count(), longestUs);
    }

    private static IEnumerable<Session> HoldersFor(ClaimPart part, Demand demand, long nowUs) => WaitGraph.HoldersInTheWayOf(part)
        .Where(holder => nowUs - holder.Claim.SinceUs >= SettledUs)
        .Select(holder => holder.Claim.Session).OfType<Session>().Where(session => session != demand.Own);

    /// <summary>All from which one never comes to an end, neither forwards nor backwards.</summary>
    private static HashSet<object> InCircles(List<(object From, object To)> edges)
    {
        HashSet<object> endless = Endless(edges);
        return Endless([.. edges.Where(edge => endless.Contains(edge.From) && endless.Contains(edge.To)).Select(edge => (edge.To, edge.From))]);
    }

    private static HashSet<object> Endless(List<(object From, object To)> edges)
    {
        ILookup<object, object> before = edges.ToLookup(edge => edge.To, edge => edge.From);
        Dictionary<object, int> open = edges.CountBy(edge => edge.From).ToDictionary();
        Queue<object> ended = new(before.Select(node => node.Key).Where(node => !open.ContainsKey(node)));
        while (ended.TryDequeue(out object? node))
        {
            foreach (object waiting in before[node])
            {
                if (--open[waiting] == 0 && open.Remove(waiting))
                    ended.Enqueue(waiting);
            }
        }
        return [.. open.Keys];
    }

    /// <param name="Own">Who holds the resource too, as a reader does who wants to write, and does not wait for himself; otherwise null.</param>
    private sealed record Demand(Resource Resource, HoldingMode Mode, int Permits, Session? Own);
}
