using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Growing pauses with jitter, so that a thousand clients that lost the same silo don't return in step.
/// </summary>
internal sealed class Backoff(int seed, TimeSpan max)
{
    private static readonly TimeSpan First = TimeSpan.FromMilliseconds(20);
    private readonly Random _random = new(seed);

    /// <summary>The first round over all endpoints goes without a pause: one dead silo should cost a client nothing.</summary>
    public TimeSpan BeforeReconnect(int failures, int endpoints) => failures <= endpoints ? TimeSpan.Zero : Pause(failures - endpoints);

    /// <param name="attempt">1 for the first pause.</param>
    public TimeSpan Pause(int attempt) => ExponentialBackoff.ApplyJitter(ExponentialBackoff.GetDelay(First, max, attempt - 1), _random);

    /// <summary>Up to half as much more.</summary>
    public TimeSpan Spread(TimeSpan time) => time * (1 + _random.NextDouble() / 2);
}
