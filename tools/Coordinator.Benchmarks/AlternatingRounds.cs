namespace Coordinator.Benchmarks;

/// <summary>Measures several subjects in turn, so that a change in the machine's speed affects all of them.</summary>
internal static class AlternatingRounds
{
    /// <summary>
    /// Measures each subject once in each round. One measurement affects the next, so every second round runs in
    /// reverse order. Of any two subjects, each then comes first in half of the rounds, and neighbors stay neighbors.
    /// </summary>
    /// <returns>The results of each subject, in the order of the rounds.</returns>
    public static Task<List<TResult>[]> MeasureAsync<TSubject, TResult>(IReadOnlyList<TSubject> subjects, int rounds, Func<TSubject, Task<TResult>> measure) =>
        MeasureAsync(subjects, rounds, (subject, _) => measure(subject));

    /// <summary>Measures the subjects in alternating order, and passes the zero-based number of the round.</summary>
    public static async Task<List<TResult>[]> MeasureAsync<TSubject, TResult>(
        IReadOnlyList<TSubject> subjects, int rounds, Func<TSubject, int, Task<TResult>> measure)
    {
        List<TResult>[] results = [.. subjects.Select(_ => new List<TResult>())];
        for (int round = 0; round < rounds; round++)
        {
            for (int turn = 0; turn < subjects.Count; turn++)
            {
                int i = round % 2 == 0 ? turn : subjects.Count - 1 - turn;
                results[i].Add(await measure(subjects[i], round));
            }
        }
        return results;
    }
}
