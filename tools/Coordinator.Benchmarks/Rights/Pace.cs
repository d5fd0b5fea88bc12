using System.Diagnostics;

namespace Coordinator.Benchmarks.Rights;

/// <summary>Begins operations at a steady pace, however long those before take: whoever waits for an answer first asks less when it matters.</summary>
internal static class Pace
{
    /// <param name="offset">Where in the first interval it begins, 0 to 1: not all at once.</param>
    /// <returns>How long each took, in milliseconds.</returns>
    public static async Task<double[]> RunAsync(int perSecond, double offset, Func<Task> operation, CancellationToken ended)
    {
        long startedAt = Stopwatch.GetTimestamp();
        List<Task<double>> begun = [];
        while (true)
        {
            TimeSpan next = TimeSpan.FromSeconds((begun.Count + offset) / perSecond) - Stopwatch.GetElapsedTime(startedAt);
            if (next > TimeSpan.Zero)
                await Task.Delay(next, ended).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (ended.IsCancellationRequested)
                return await Task.WhenAll(begun);
            begun.Add(MeasureAsync(operation));
        }
    }

    private static async Task<double> MeasureAsync(Func<Task> operation)
    {
        long startedAt = Stopwatch.GetTimestamp();
        await operation();
        return Stopwatch.GetElapsedTime(startedAt).TotalMilliseconds;
    }
}
