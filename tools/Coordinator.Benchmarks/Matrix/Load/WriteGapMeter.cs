using System.Diagnostics;

namespace Coordinator.Benchmarks.Matrix.Load;

/// <summary>
/// Measures the longest time between two acknowledged writes of any writer. This type is thread-safe.
/// </summary>
internal sealed class WriteGapMeter
{
    private readonly Lock _gate = new();
    private long _lastAt = Stopwatch.GetTimestamp();
    private long _count;

    public TimeSpan Longest { get; private set; }

    /// <summary>Resets the measurement.</summary>
    public void Begin()
    {
        lock (_gate)
        {
            _lastAt = Stopwatch.GetTimestamp();
            Longest = TimeSpan.Zero;
        }
    }

    public void Acknowledged()
    {
        lock (_gate)
        {
            TimeSpan gap = Stopwatch.GetElapsedTime(_lastAt);
            Longest = gap > Longest ? gap : Longest;
            _lastAt = Stopwatch.GetTimestamp();
            _count++;
        }
    }

    /// <summary>Waits until the given number of additional writes has been acknowledged.</summary>
    public async Task ProgressAsync(long more, TimeSpan limit)
    {
        long startedAt = Stopwatch.GetTimestamp();
        long wanted = Count() + more;
        while (Count() < wanted)
        {
            if (Stopwatch.GetElapsedTime(startedAt) >= limit)
                throw new TimeoutException("The writers made no progress.");
            await Task.Delay(10);
        }
    }

    private long Count()
    {
        lock (_gate)
            return _count;
    }
}
