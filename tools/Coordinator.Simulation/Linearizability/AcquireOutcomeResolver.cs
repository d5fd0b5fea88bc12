namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Infers the outcomes of acquire requests from later reads. If a read shows a session holding a lock with a token that
/// no response reported, one of the session's requests with an unknown outcome was granted. If the session has only one
/// such request, that token is its result.
/// </summary>
internal static class AcquireOutcomeResolver
{
    public static IReadOnlyList<HistoryOperation<LockOperationInput, LockOperationOutput>> Resolve(
        IReadOnlyList<HistoryOperation<LockOperationInput, LockOperationOutput>> operations)
    {
        HashSet<long> heard = operations.Select(o => o.Output).OfType<LockOperationOutput.Granted>().Select(g => g.Token).ToHashSet();
        ILookup<long, HistoryOperation<LockOperationInput, LockOperationOutput>> unheard = operations
            .Where(o => o is { OutcomeIsKnown: false, Input: LockOperationInput.Acquire })
            .ToLookup(o => ((LockOperationInput.Acquire)o.Input).Session);
        Dictionary<int, HistoryOperation<LockOperationInput, LockOperationOutput>> resolved = [];
        foreach (HistoryOperation<LockOperationInput, LockOperationOutput> look in operations.OrderBy(o => o.Return))
        {
            if (look.Output is not LockOperationOutput.Holder holder || !heard.Add(holder.Token))
                continue;
            if (unheard[holder.Session].ToList() is [{ } only] && only.Invocation < look.Return)
                resolved.TryAdd(only.Id, only with { Output = new LockOperationOutput.Granted(holder.Token), Return = look.Return });
        }
        return operations.Select(o => resolved.GetValueOrDefault(o.Id, o)).ToList();
    }
}
