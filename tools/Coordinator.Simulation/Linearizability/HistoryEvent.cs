namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// One event in a history of client operations. An operation is invoked once and then ends at most once. Only the order
/// of the events matters to the checker. <paramref name="AtUs"/> is a time in microseconds that is used only for
/// display.
/// </summary>
internal abstract record HistoryEvent<TInput, TOutput>(int Operation, long AtUs)
    where TInput : class
    where TOutput : class
{
    public sealed record Invoked(int Operation, long AtUs, int Client, TInput Input)
        : HistoryEvent<TInput, TOutput>(Operation, AtUs);

    public sealed record Returned(int Operation, long AtUs, TOutput Output)
        : HistoryEvent<TInput, TOutput>(Operation, AtUs);

    /// <summary>
    /// The client stopped waiting. The operation can take effect at any time after its invocation, even after this
    /// event, or never. An operation without an end event has the same meaning.
    /// </summary>
    public sealed record GaveUp(int Operation, long AtUs) : HistoryEvent<TInput, TOutput>(Operation, AtUs);

    /// <summary>The operation definitely had no effect and never will, so the checker omits it.</summary>
    public sealed record HadNoEffect(int Operation, long AtUs) : HistoryEvent<TInput, TOutput>(Operation, AtUs);
}
