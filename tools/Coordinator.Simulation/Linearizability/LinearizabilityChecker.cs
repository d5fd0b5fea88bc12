namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// Checks whether a history is linearizable, meaning that each operation can be placed at one instant between its
/// invocation and its return (Herlihy and Wing).
/// </summary>
/// <remarks>
/// Each key is checked separately, which is sufficient because linearizability is local. The same history and budget
/// give the same result on any machine.
/// </remarks>
internal static class LinearizabilityChecker
{
    /// <summary>
    /// The default limit on search steps per key. The limit is about fifty times the number of steps that the hardest
    /// published test history needs. Each step stores one set of ordered operations and one state, so the search uses
    /// at most a few hundred megabytes.
    /// </summary>
    public const long StepsMaxDefault = 2_000_000;

    /// <summary>Checks a history.</summary>
    /// <param name="maxSteps">The budget per key, in calls to the model. A key that exceeds it is undecided.</param>
    /// <exception cref="FormatException">The events do not form a valid history.</exception>
    public static LinearizabilityResult Check<TInput, TOutput, TState>(
        SequentialModel<TInput, TOutput, TState> model, IReadOnlyList<HistoryEvent<TInput, TOutput>> history,
        long maxSteps = StepsMaxDefault)
        where TInput : class
        where TOutput : class
    {
        List<HistoryOperation<TInput, TOutput>> operations = HistoryOperation<TInput, TOutput>.FromHistory(history);
        IEnumerable<string> keys = operations.Select(o => model.KeyOf(o.Input)).OfType<string>().Distinct();
        ILookup<string?, HistoryOperation<TInput, TOutput>> byKey = operations.ToLookup(o => model.KeyOf(o.Input));
        List<HistoryOperation<TInput, TOutput>> everywhere = byKey[null].ToList();
        return new LinearizabilityResult(keys.Select(key => new LinearizationSearch<TInput, TOutput, TState>(
            model, model.Resolve(byKey[key].Concat(everywhere).OrderBy(o => o.Invocation).ToList()), maxSteps)
            .Run(key)).ToList());
    }
}
