using System.Diagnostics;

namespace Coordinator.Benchmarks.Matrix;

/// <summary>Waits for conditions in other processes.</summary>
internal static class Poll
{
    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    /// <summary>Returns whether the condition became true within the timeout.</summary>
    public static async Task<bool> UntilAsync(Func<Task<bool>> condition, TimeSpan timeout)
    {
        for (long startedAt = Stopwatch.GetTimestamp(); !await condition(); await Task.Delay(Interval))
        {
            if (Stopwatch.GetElapsedTime(startedAt) > timeout)
                return false;
        }
        return true;
    }

    public static async Task RequireAsync(Func<Task<bool>> condition, TimeSpan timeout, string description)
    {
        if (!await UntilAsync(condition, timeout))
            throw new TimeoutException($"Timed out after {timeout.TotalSeconds:F0} s waiting until {description}.");
    }
}
