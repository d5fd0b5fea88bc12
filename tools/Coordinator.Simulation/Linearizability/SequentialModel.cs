namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// The sequential specification of an object. <see cref="TryStep"/> must depend only on its arguments, and equal states
/// must behave identically.
/// </summary>
/// <typeparam name="TInput">The type of an operation. Equal inputs are interchangeable.</typeparam>
/// <typeparam name="TOutput">The type of a result.</typeparam>
/// <typeparam name="TState">The type of the object's state, which is compared by value.</typeparam>
internal abstract class SequentialModel<TInput, TOutput, TState>
    where TInput : class
    where TOutput : class
{
    /// <summary>The name of the model in a history file.</summary>
    public abstract string Name { get; }

    public abstract TState Initial { get; }

    /// <summary>Returns the key that an operation affects. Each key is checked separately.</summary>
    /// <remarks>
    /// A result of <see langword="null"/> means all keys. Each key then observes the operation at its own time, so
    /// atomicity across keys is not checked.
    /// </remarks>
    public abstract string? KeyOf(TInput input);

    /// <summary>
    /// Returns whether the object in <paramref name="state"/> can respond to <paramref name="input"/> with
    /// <paramref name="output"/>, and provides the next state. A <see langword="null"/> output is an unknown outcome,
    /// which matches any result.
    /// </summary>
    public abstract bool TryStep(TState state, TInput input, TOutput? output, out TState next);

    /// <summary>
    /// Returns a number that orders an operation by its result, such as its revision or fencing token, or
    /// <see langword="null"/> if the result implies no order. A ranked operation can take effect only after all
    /// operations of lower rank. Ranks shorten the search and never change its result.
    /// </summary>
    public virtual Int128? RankOf(TInput input, TOutput? output) => null;

    /// <summary>Returns the lowest rank that an operation can have after this state.</summary>
    public virtual Int128 RankOf(TState state) => Int128.MinValue;

    /// <summary>
    /// Returns whether every sequence of operations that is legal after <paramref name="state"/> is also legal after
    /// <paramref name="other"/>. If so, the search can skip the operations with unknown outcomes that led from
    /// <paramref name="other"/> to <paramref name="state"/>.
    /// </summary>
    public virtual bool IsAsFree(TState other, TState state) => EqualityComparer<TState>.Default.Equals(other, state);

    /// <summary>
    /// Fills in unknown outcomes of one key's operations where the results of other operations reveal them. The
    /// returned history is linearizable if and only if the input is, but is faster to check.
    /// </summary>
    public virtual IReadOnlyList<HistoryOperation<TInput, TOutput>> Resolve(IReadOnlyList<HistoryOperation<TInput, TOutput>> operations) =>
        operations;

    /// <summary>
    /// Formats an operation without its client and times. A <see langword="null"/> output is an unknown outcome.
    /// </summary>
    public virtual string Describe(TInput input, TOutput? output) => $"{input} → {output?.ToString() ?? "?"}";

    public virtual string DescribeState(TState state) => state?.ToString() ?? "nil";
}
