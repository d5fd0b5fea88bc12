namespace Coordinator.Contracts;

/// <summary>
/// Computes retry delays that double after each attempt, up to a maximum. This type is not thread-safe and is not
/// intended for use by applications.
/// </summary>
/// <param name="initialDelay">The first delay.</param>
/// <param name="maxDelay">The longest delay.</param>
/// <param name="random">The source of jitter. A seeded source makes the delays reproducible.</param>
internal sealed class ExponentialBackoff(TimeSpan initialDelay, TimeSpan maxDelay, Random? random = null)
{
    private readonly Random _random = random ?? Random.Shared;
    private int _doublings;

    /// <summary>Returns the current delay and doubles the next one.</summary>
    public TimeSpan NextDelay()
    {
        TimeSpan delay = GetDelay(initialDelay, maxDelay, _doublings);
        if (delay < maxDelay)
            _doublings++;
        return delay;
    }

    /// <summary>Returns the result of <see cref="NextDelay"/>, reduced by a random jitter.</summary>
    public TimeSpan NextDelayWithJitter() => ApplyJitter(NextDelay(), _random);

    /// <summary>Returns the delay with jitter for a caller that counts its own retries, starting at 1.</summary>
    public TimeSpan DelayBefore(int retry) => ApplyJitter(GetDelay(initialDelay, maxDelay, retry - 1), _random);

    /// <summary>Adds up to 50% of random jitter to a timeout.</summary>
    public TimeSpan Spread(TimeSpan timeout) => timeout * (1 + (_random.NextDouble() / 2));

    /// <summary>Restarts the sequence at the initial delay.</summary>
    public void Reset() => _doublings = 0;

    /// <summary>
    /// Returns <paramref name="delay"/> doubled <paramref name="doublings"/> times, but at most
    /// <paramref name="maxDelay"/>. The calculation cannot overflow.
    /// </summary>
    public static TimeSpan GetDelay(TimeSpan delay, TimeSpan maxDelay, int doublings) =>
        Math.ScaleB(delay.Ticks, doublings) is var ticks && ticks < maxDelay.Ticks ? TimeSpan.FromTicks((long)ticks) : maxDelay;

    /// <summary>
    /// Returns a random time between 50% and 100% of <paramref name="delay"/>, so that callers that failed at the same
    /// time do not retry at the same time.
    /// </summary>
    public static TimeSpan ApplyJitter(TimeSpan delay, Random random) => delay * (0.5 + (random.NextDouble() / 2));
}
