using System.Diagnostics;

namespace Coordinator.Benchmarks;

/// <summary>What a client notices of whatever else happens: how long its writes take, one after the other.</summary>
internal static class LongestWrite
{
    /// <param name="until">Writes go on until it has ended.</param>
    /// <param name="pause">After each write.</param>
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
