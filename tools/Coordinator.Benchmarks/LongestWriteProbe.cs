using System.Diagnostics;

namespace Coordinator.Benchmarks;

/// <summary>Measures the longest latency of sequential writes while another activity runs.</summary>
internal static class LongestWriteProbe
{
    /// <summary>Writes repeatedly and returns the longest latency.</summary>
    /// <param name="until">The task whose completion stops the writes.</param>
    /// <param name="pause">The delay after each write.</param>
    public static async Task<TimeSpan> UntilAsync(Task until, Func<Task> write, TimeSpan pause = default)
    {
        TimeSpan longest = TimeSpan.Zero;
        while (!until.IsCompleted)
        {
            long startedAt = Stopwatch.GetTimestamp();
            await write();
            TimeSpan passed = Stopwatch.GetElapsedTime(startedAt);
            longest = passed > longest ? passed : longest;
            await Task.Delay(pause);
        }
        await until;
        return longest;
    }
}
