namespace Coordinator.Client.Partitions;

/// <summary>
/// Assigns partitions to members. The planner is a pure function, and planning its own result changes nothing. A
/// partition goes only to a member that knows it.
/// </summary>
internal static class PartitionPlanner
{
    /// <summary>Returns the member ID for each partition ID.</summary>
    /// <param name="members">The live members, oldest first.</param>
    /// <param name="current">The current plan.</param>
    /// <param name="rebalances">Whether to take partitions from live members to make the counts even.</param>
    public static Dictionary<ulong, string> Plan(IReadOnlyList<MemberRecord> members, IReadOnlyDictionary<ulong, string> current, bool rebalances)
    {
        // Newest first, because the older members are the next to leave in a rolling deployment.
        Share[] shares = [.. Enumerable.Reverse(members).Select(member => new Share(member))];
        List<ulong> unassigned = [];
        foreach (ulong id in members.SelectMany(member => member.Known.Ids).Distinct().Order())
        {
            string? ownerId = current.GetValueOrDefault(id);
            if (Array.Find(shares, share => share.Member.Id == ownerId) is { HasRoom: true } owner && owner.Known.Contains(id))
                owner.Ids.Add(id);
            else
                unassigned.Add(id);
        }
        // Place the partitions that the fewest members know first, so that the others can even out the counts.
        foreach (ulong id in unassigned.OrderBy(id => shares.Count(share => share.Known.Contains(id))))
            (LeastLoaded(share => share.Accepts(id)) ?? LeastLoaded(share => share.HasRoom && share.Known.Contains(id)))?.Ids.Add(id);
        // A failing partition moves only to a member on which it has not failed, so it visits each member at most once.
        foreach (Share owner in shares)
        {
            foreach (ulong id in owner.Ids.FindAll(owner.Member.Failing.Contains))
            {
                if (LeastLoaded(share => share.Accepts(id)) is { } next && owner.Ids.Remove(id))
                    next.Ids.Add(id);
            }
        }
        while (rebalances && MoveOne(shares))
            continue;
        Dictionary<ulong, string> plan = shares.SelectMany(share => share.Ids, (share, id) => (id, share.Member.Id)).ToDictionary();
        // A move can make room on a member that was at its maximum.
        return unassigned.Exists(id => !plan.ContainsKey(id) && shares.Any(share => share.HasRoom && share.Known.Contains(id)))
            ? Plan(members, plan, rebalances)
            : plan;

        Share? LeastLoaded(Func<Share, bool> isEligible) => shares.Where(isEligible).MinBy(share => share.Ids.Count);
    }

    private static bool MoveOne(Share[] shares)
    {
        foreach (Share from in Enumerable.Reverse(shares).OrderByDescending(share => share.Ids.Count))
        {
            foreach (Share to in shares.Where(share => share.HasRoom && share.Ids.Count + 1 < from.Ids.Count).OrderBy(share => share.Ids.Count))
            {
                if (from.Ids.FindLastIndex(to.Accepts) is not (>= 0 and var index))
                    continue;
                to.Ids.Add(from.Ids[index]);
                from.Ids.RemoveAt(index);
                return true;
            }
        }
        return false;
    }

    private sealed class Share(MemberRecord member)
    {
        public MemberRecord Member => member;

        public HashSet<ulong> Known { get; } = [.. member.Known.Ids];

        public List<ulong> Ids { get; } = [];

        public bool HasRoom => Ids.Count < member.MaxPartitions;

        public bool Accepts(ulong id) => HasRoom && Known.Contains(id) && !member.Failing.Contains(id);
    }
}
