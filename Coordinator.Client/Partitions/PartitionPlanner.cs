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
    /// <param name="rebalances">Whether to take partitions from live members for even counts or after failures.</param>
    /// <param name="removed">The partitions that keep their current entry and count toward no member's share.</param>
    public static Dictionary<ulong, string> Plan(
        IReadOnlyList<MemberRecord> members, IReadOnlyDictionary<ulong, string> current, bool rebalances, IReadOnlyCollection<ulong>? removed = null)
    {
        // Newest first, because the older members are the next to leave in a rolling deployment.
        Share[] shares = [.. Enumerable.Reverse(members).Select(member => new Share(member, members.Count))];
        List<ulong> unassigned = [];
        foreach (ulong id in members.SelectMany(member => member.Known.Ids).Except(removed ?? []).Order())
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
        // A failing partition moves only to a member on which it has not failed recently.
        foreach (Share owner in rebalances ? shares : [])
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
        foreach (ulong id in removed ?? [])
            plan[id] = current[id];
        // A move can make room on a member that was at its maximum.
        return unassigned.Exists(id => !plan.ContainsKey(id) && shares.Any(share => share.HasRoom && share.Known.Contains(id)))
            ? Plan(members, plan, rebalances, removed)
            : plan;

        Share? LeastLoaded(Func<Share, bool> isEligible) => shares.Where(isEligible).MinBy(share => share.Ids.Count);
    }

    private static bool MoveOne(Share[] shares)
    {
        foreach (Share from in Enumerable.Reverse(shares).OrderByDescending(share => share.Ids.Count))
        {
            foreach (Share to in shares.Where(share => share.IsOpen && share.Ids.Count + 1 < from.Ids.Count).OrderBy(share => share.Ids.Count))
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

    private sealed class Share(MemberRecord member, int members)
    {
        public MemberRecord Member => member;

        public PartitionSet Known => member.Known;

        public List<ulong> Ids { get; } = [];

        public bool HasRoom => Ids.Count < member.MaxPartitions;

        /// <summary>
        /// Whether the member takes more partitions. If a whole share has failed, the member itself is probably broken,
        /// and would otherwise interrupt every other partition in turn.
        /// </summary>
        public bool IsOpen => HasRoom && member.Failing.Count < Math.Max(Known.Ids.Count / members, 1);

        public bool Accepts(ulong id) => IsOpen && Known.Contains(id) && !member.Failing.Contains(id);
    }
}
