using Coordinator.Simulation.Linearizability;

namespace Coordinator.Tests.Linearizability;

/// <summary>
/// A brute-force linearizability check for small histories, used as a reference for the real checker. It tries every
/// order of operations that respects real time, without caching or pruning.
/// </summary>
internal static class BruteForceChecker
{
    public static bool IsLinearizable<TInput, TOutput, TState>(
        SequentialModel<TInput, TOutput, TState> model, IReadOnlyList<HistoryOperation<TInput, TOutput>> operations)
        where TInput : class
        where TOutput : class =>
        Extends(model, model.Initial, operations);

    /// <summary>
    /// Returns whether <paramref name="order"/> is a valid linearization. A valid linearization satisfies the model and
    /// respects the real-time order of the operations. It can omit only operations with unknown outcomes.
    /// </summary>
    public static bool IsLinearization<TInput, TOutput, TState>(
        SequentialModel<TInput, TOutput, TState> model, IReadOnlyList<HistoryOperation<TInput, TOutput>> operations,
        IReadOnlyList<int> order)
        where TInput : class
        where TOutput : class
    {
        TState state = model.Initial;
        List<HistoryOperation<TInput, TOutput>> left = operations.ToList();
        foreach (int id in order)
        {
            HistoryOperation<TInput, TOutput>? next = left.Find(o => o.Id == id);
            if (next is null || left.Any(o => o.Return < next.Invocation)
                || !model.TryStep(state, next.Input, next.Output, out state))
            {
                return false;
            }

            left.Remove(next);
        }
        return left.TrueForAll(o => !o.OutcomeIsKnown);
    }

    private static bool Extends<TInput, TOutput, TState>(
        SequentialModel<TInput, TOutput, TState> model, TState state, IReadOnlyList<HistoryOperation<TInput, TOutput>> left)
        where TInput : class
        where TOutput : class
    {
        if (left.All(o => !o.OutcomeIsKnown))
            return true;
        foreach (HistoryOperation<TInput, TOutput> next in left)
        {
            if (!left.Any(o => o.Return < next.Invocation)
                && model.TryStep(state, next.Input, next.Output, out TState after)
                && Extends(model, after, left.Where(o => o != next).ToList()))
            {
                return true;
            }
        }
        return false;
    }
}
