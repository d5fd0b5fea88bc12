namespace Coordinator.Contracts;

/// <summary>
/// Defines when a waiting request for several resources reserves those that are free (rule 20). The server's queues and
/// the client's queues use the same schedule.
/// </summary>
/// <remarks>
/// A permanent reservation can deadlock with code that keeps a lock order, and without a reservation the request can
/// starve. The request therefore reserves its resources after <see cref="DelayUs"/> and then yields them at growing
/// intervals. Yield times are multiples of the interval, and each interval divides the next one, so all waiting
/// requests eventually yield at the same time. For example, a request that starts at 0 s yields at 0.25, 0.5, 0.75, 1,
/// 1.5, 2, 3, 4, 6 and 8 s.
/// </remarks>
public static class ReservationRules
{
    /// <summary>
    /// How long a request waits before it reserves anything, in microseconds. This is also the shortest interval.
    /// </summary>
    public const long DelayUs = 250_000;

    private const long MaxIntervalUs = 256 * DelayUs;

    /// <summary>
    /// Returns the first time after <paramref name="nowUs"/> at which a request yields its reservations.
    /// </summary>
    /// <param name="sinceUs">The time at which the request started to wait, in microseconds.</param>
    /// <param name="nowUs">The current time, in microseconds.</param>
    /// <returns>The time in microseconds, or <see cref="long.MaxValue"/> if it cannot be represented.</returns>
    public static long NextYieldUs(long sinceUs, long nowUs)
    {
        if (nowUs > long.MaxValue - 2 * MaxIntervalUs)
            return long.MaxValue;
        long timeUs = nowUs;
        do
        {
            long intervalUs = IntervalUs(timeUs - sinceUs);
            timeUs = (timeUs / intervalUs + 1) * intervalUs;
        }
        while (timeUs - sinceUs < DelayUs || timeUs % IntervalUs(timeUs - sinceUs) != 0);
        return timeUs;
    }

    private static long IntervalUs(long waitedUs)
    {
        long intervalUs = DelayUs;
        while (intervalUs < MaxIntervalUs && 4 * intervalUs <= waitedUs)
            intervalUs *= 2;
        return intervalUs;
    }
}
