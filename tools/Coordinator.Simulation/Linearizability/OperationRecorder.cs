namespace Coordinator.Simulation.Linearizability;

/// <summary>Records client operations from any number of threads.</summary>
/// <remarks>
/// An invocation is recorded before its call, and an end is recorded after its response. The history therefore orders
/// one operation before another only if that order really held.
/// </remarks>
internal sealed class OperationRecorder<TInput, TOutput>(TimeProvider time)
    where TInput : class
    where TOutput : class
{
    private readonly Lock gate = new();
    private readonly long start = time.GetTimestamp();
    private readonly List<HistoryEvent<TInput, TOutput>> events = [];
    private readonly HashSet<int> running = [];
    private int operations;

    /// <summary>
    /// Records an invocation and returns the operation's ID. Call this immediately before sending the request.
    /// </summary>
    public int Invoke(int client, TInput input)
    {
        lock (gate)
        {
            int operation = operations++;
            running.Add(operation);
            events.Add(new HistoryEvent<TInput, TOutput>.Invoked(operation, NowUs(), client, input));
            return operation;
        }
    }

    /// <summary>Records a result. Call this immediately after receiving the response.</summary>
    public void Return(int operation, TOutput output) =>
        End(operation, now => new HistoryEvent<TInput, TOutput>.Returned(operation, now, output));

    /// <summary>
    /// Records that the client stopped waiting without knowing the outcome, for example after a timeout, a lost
    /// connection or an OutcomeUnknown error.
    /// </summary>
    public void GiveUp(int operation) =>
        End(operation, now => new HistoryEvent<TInput, TOutput>.GaveUp(operation, now));

    /// <summary>
    /// Records that the service guaranteed that the operation had no effect and never will. The check relies on that
    /// guarantee.
    /// </summary>
    public void HadNoEffect(int operation) =>
        End(operation, now => new HistoryEvent<TInput, TOutput>.HadNoEffect(operation, now));

    /// <summary>
    /// Returns the events recorded so far. Operations that are still running have an unknown outcome.
    /// </summary>
    public IReadOnlyList<HistoryEvent<TInput, TOutput>> History()
    {
        lock (gate)
            return events.ToArray();
    }

    private void End(int operation, Func<long, HistoryEvent<TInput, TOutput>> end)
    {
        lock (gate)
        {
            if (!running.Remove(operation))
                throw new InvalidOperationException($"Operation {operation} has already ended or was never invoked.");
            events.Add(end(NowUs()));
        }
    }

    // Called under the lock, so that times increase in event order.
    private long NowUs() => (long)time.GetElapsedTime(start).TotalMicroseconds;
}
