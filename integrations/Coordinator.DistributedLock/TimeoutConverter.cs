using Coordinator.Contracts;

namespace Coordinator.DistributedLock;

/// <summary>
/// Converts DistributedLock timeouts to the client's wait times. A <see langword="null"/> timeout means no limit, and
/// an invalid timeout is rejected synchronously.
/// </summary>
internal static class TimeoutConverter
{
    private static readonly TimeSpan Longest = TimeSpan.FromMilliseconds(int.MaxValue);

    /// <summary>The longest finite wait that the cluster supports.</summary>
    private static readonly TimeSpan LongestWait = TimeSpan.FromDays(1);

    public static TimeSpan ToWait(TimeSpan? timeout)
    {
        if (timeout is not { } wait || wait == Timeout.InfiniteTimeSpan)
            return Timeout.InfiniteTimeSpan;
        if (wait < TimeSpan.Zero || wait > Longest)
        {
            throw new ArgumentOutOfRangeException(
                nameof(timeout), DurationFormat.Of(wait), $"The timeout must be between 0 and {DurationFormat.Of(Longest)}, or infinite.");
        }
        return wait < LongestWait ? wait : LongestWait;
    }
}
