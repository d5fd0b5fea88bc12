namespace Coordinator.Contracts;

/// <summary>
/// Defines when a waiting multi-resource request reserves the resources that are already free (safety rule 20). The
/// server's queues and the client's queues use the same schedule.
/// </summary>
/// <remarks>
/// Without a reservation, the request could starve. With a permanent reservation, the request could deadlock with code
/// that acquires the same locks one at a time in a fixed order. The request therefore reserves its resources after
/// <see cref="DelayUs"/>. At growing intervals, it then yields, that is, briefly lets other requests go first. Yield
/// times are multiples of the interval, and each interval is a multiple of the previous interval, so all waiting
/// requests eventually yield at the same time. For example, a request that starts at 0 s yields at 0.25, 0.5, 0.75, 1,
/// 1.5, 2, 3, 4, 6 and 8 s.
/// </remarks>
internal static class ReservationRules
{
    /// <summary>
    /// How long a multi-resource request waits before it reserves the resources that are free, in microseconds. This is
    /// also the shortest interval at which the request lets other requests go first.
    /// </summary>
    public const long DelayUs = 250_000;

    private const long MaxIntervalUs = 256 * DelayUs;

    /// <summary>
    /// Returns the next time after <paramref name="nowUs"/> at which a waiting multi-resource request briefly gives up
    /// its reservations, so that other requests can go first.
    /// </summary>
    /// <param name="sinceUs">The time at which the request started to wait, in microseconds.</param>
    /// <param name="nowUs">The current time, in microseconds.</param>
    /// <returns>The time in microseconds, or <see cref="long.MaxValue"/> if the result would overflow.</returns>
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
