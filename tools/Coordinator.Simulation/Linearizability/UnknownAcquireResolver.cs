namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Infers the outcomes of acquire requests from later reads. If a read shows a session holding a lock with a token that
/// no response reported, one of the session's requests with an unknown outcome was granted. If the session has only one
/// such request, that token is its result.
/// </summary>
internal static class UnknownAcquireResolver
{
    public static IReadOnlyList<HistoryOperation<LockInput, LockOutput>> Resolve(
        IReadOnlyList<HistoryOperation<LockInput, LockOutput>> operations)
    {
        HashSet<long> heard = operations.Select(o => o.Output).OfType<LockOutput.Granted>().Select(g => g.Token).ToHashSet();
        ILookup<long, HistoryOperation<LockInput, LockOutput>> unheard = operations
            .Where(o => o is { OutcomeIsKnown: false, Input: LockInput.Acquire })
            .ToLookup(o => ((LockInput.Acquire)o.Input).Session);
        Dictionary<int, HistoryOperation<LockInput, LockOutput>> resolved = [];
        foreach (HistoryOperation<LockInput, LockOutput> look in operations.OrderBy(o => o.Return))
        {
            if (look.Output is not LockOutput.Holder holder || !heard.Add(holder.Token))
                continue;
            if (unheard[holder.Session].ToList() is [{ } only] && only.Invocation < look.Return)
                resolved.TryAdd(only.Id, only with { Output = new LockOutput.Granted(holder.Token), Return = look.Return });
        }
        return operations.Select(o => resolved.GetValueOrDefault(o.Id, o)).ToList();
    }
}
