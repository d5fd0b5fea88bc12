namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that an acquire request is rejected as a deadlock if and only if it would create a wait cycle. In such a
/// cycle, every session is blocked by another and has no other work.
/// </summary>
internal sealed class NoDeadlock(LockReferenceModel ledger) : Invariant
{
    protected override string Name => "no deadlock";

    public override void Waits(long index, AcquireRequestModel claim, bool rejectedAsDeadlock)
    {
        bool isDeadlock = ReachesItself(claim.SessionId);
        Require(
            isDeadlock == rejectedAsDeadlock,
            () => $"entry {index}: {claim} {(rejectedAsDeadlock ? "is rejected as a deadlock but closes no cycle" : "closes a cycle")}");
    }

    private bool ReachesItself(long self)
    {
        var reached = new SortedSet<long>(WaitsFor(self));
        for (int before = -1; before != reached.Count;)
        {
            before = reached.Count;
            foreach (long session in reached.ToList())
                reached.UnionWith(WaitsFor(session));
        }
        return reached.Contains(self);
    }

    // A session is not considered blocked if it has several waiting requests or a request that is marked as concurrent.
    // Such a session has other work that can still release its locks.
    private HashSet<long> WaitsFor(long session)
    {
        List<AcquireRequestModel> waits = [.. ledger.Waiting.Where(waiter => waiter.SessionId == session)];
        var sessions = new HashSet<long>();
        if (waits.Select(wait => wait.WaitIndex).Distinct().Count() != 1 || waits[0].IsConcurrent)
            return sessions;
        foreach (AcquireRequestModel wait in waits)
        {
            sessions.UnionWith(wait.View.Waiting.TakeWhile(ahead => ahead != wait && !ledger.CanBePassed(ahead)).Select(ahead => ahead.SessionId));
            foreach (IGrouping<long, AcquireRequestModel> holder in wait.View.Holders.GroupBy(held => held.SessionId))
            {
                bool isNeeded = wait.Permits > 0 ? wait.Limit - holder.Sum(held => held.Permits) < wait.Permits
                    : wait.IsShared ? holder.Any(held => !held.IsShared || (wait.IsUpgradeable && held.IsUpgradeable))
                    : !wait.IsUpgrade || holder.Key != session;
                if (isNeeded)
                    sessions.Add(holder.Key);
            }
        }
        return sessions;
    }
}
