using System.ComponentModel;

namespace Coordinator.Contracts;

/// <summary>Retry delays that double up to a maximum. Not thread-safe, and not intended for applications.</summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed class ExponentialBackoff(TimeSpan initialDelay, TimeSpan maxDelay)
{
    private int _doublings;

    /// <summary>Returns the current delay and doubles the next one.</summary>
    public TimeSpan NextDelay()
    {
        TimeSpan delay = GetDelay(initialDelay, maxDelay, _doublings);
        if (delay < maxDelay)
            _doublings++;
        return delay;
    }

    /// <summary>Returns <see cref="NextDelay"/> with jitter.</summary>
    public TimeSpan NextDelayWithJitter() => ApplyJitter(NextDelay(), Random.Shared);

    /// <summary>Restarts the sequence at the initial delay.</summary>
    public void Reset() => _doublings = 0;

    /// <summary>Returns <paramref name="delay"/> * 2^<paramref name="doublings"/>, capped without overflow.</summary>
    public static TimeSpan GetDelay(TimeSpan delay, TimeSpan maxDelay, int doublings) =>
        Math.ScaleB(delay.Ticks, doublings) is var ticks && ticks < maxDelay.Ticks ? TimeSpan.FromTicks((long)ticks) : maxDelay;

    /// <summary>Returns 50 to 100% of a delay, so that callers that failed together do not retry together.</summary>
    public static TimeSpan ApplyJitter(TimeSpan delay, Random random) => delay * (0.5 + (random.NextDouble() / 2));
}
