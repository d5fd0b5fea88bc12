using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Computes exponential retry delays with jitter, so that clients that lost the same server do not reconnect
/// simultaneously.
/// </summary>
internal sealed class ReconnectBackoff(int seed, TimeSpan max)
{
    private static readonly TimeSpan First = TimeSpan.FromMilliseconds(20);
    private readonly Random _random = new(seed);

    /// <summary>
    /// Returns the delay before a reconnect. There is no delay until every endpoint has been tried once, so that the
    /// client switches immediately if one server fails.
    /// </summary>
    public TimeSpan BeforeReconnect(int failures, int endpoints) => failures <= endpoints ? TimeSpan.Zero : Pause(failures - endpoints);

    /// <summary>Returns the delay before a retry.</summary>
    /// <param name="attempt">The one-based number of the retry.</param>
    public TimeSpan Pause(int attempt) => ExponentialBackoff.ApplyJitter(ExponentialBackoff.GetDelay(First, max, attempt - 1), _random);

    /// <summary>Adds up to 50% of random jitter to <paramref name="time"/>.</summary>
    public TimeSpan Spread(TimeSpan time) => time * (1 + _random.NextDouble() / 2);
}
