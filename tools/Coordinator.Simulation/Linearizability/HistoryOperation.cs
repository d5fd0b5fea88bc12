namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// One operation of a history, assembled from its events. <see cref="Invocation"/> and <see cref="Return"/> are
/// positions in the history, with Invocation &lt; Return. An operation with an unknown outcome never returns.
/// </summary>
internal sealed record HistoryOperation<TInput, TOutput>(
    int Id, int Client, TInput Input, TOutput? Output, int Invocation, int Return, long InvokedUs, long? ReturnedUs)
    where TInput : class
    where TOutput : class
{
    public const int Never = int.MaxValue;

    public bool OutcomeIsKnown => Output is not null;

    /// <summary>
    /// Returns the operations of a history in invocation order, without those that definitely had no effect.
    /// </summary>
    /// <exception cref="FormatException">
    /// An operation is invoked or ended twice, or ends without an invocation.
    /// </exception>
    public static List<HistoryOperation<TInput, TOutput>> FromHistory(IReadOnlyList<HistoryEvent<TInput, TOutput>> history)
    {
        List<HistoryOperation<TInput, TOutput>?> operations = [];
        Dictionary<int, int> indexById = [];
        HashSet<int> ended = [];
        for (int position = 0; position < history.Count; position++)
        {
            HistoryEvent<TInput, TOutput> now = history[position];
            if (now is HistoryEvent<TInput, TOutput>.Invoked invoked)
            {
                if (!indexById.TryAdd(now.Operation, operations.Count))
                    throw new FormatException($"Event {position}: operation {now.Operation} is invoked twice.");
                operations.Add(new(invoked.Operation, invoked.Client, invoked.Input, null,
                    position, Never, invoked.AtUs, null));
                continue;
            }
            if (!indexById.TryGetValue(now.Operation, out int index) || !ended.Add(now.Operation))
                throw new FormatException($"Event {position}: operation {now.Operation} ends but is not running.");
            operations[index] = now switch
            {
                HistoryEvent<TInput, TOutput>.Returned returned => operations[index]! with
                {
                    Output = returned.Output,
                    Return = position,
                    ReturnedUs = returned.AtUs,
                },
                HistoryEvent<TInput, TOutput>.HadNoEffect => null,
                _ => operations[index],
            };
        }
        return operations.OfType<HistoryOperation<TInput, TOutput>>().ToList();
    }
}
