using System.Diagnostics;

namespace Coordinator.Benchmarks.Security;

/// <summary>
/// Starts operations at a fixed rate, regardless of how long earlier ones take. Waiting for each response would reduce
/// the load exactly when the server is slow (coordinated omission).
/// </summary>
internal static class FixedRateScheduler
{
    /// <summary>Runs operations until canceled.</summary>
    /// <param name="offset">
    /// The start offset within the first interval, from 0 to 1, which staggers the callers.
    /// </param>
    /// <returns>The latency of each operation in milliseconds.</returns>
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
