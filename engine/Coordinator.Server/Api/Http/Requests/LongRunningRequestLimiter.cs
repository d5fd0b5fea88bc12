namespace Coordinator.Server.Http;

/// <summary>
/// Counts and limits long-running HTTP requests. Event streams and waiting acquire requests are long-running, and each
/// such request occupies a connection. The limit is lower than the silo's connection limit, so that some connections
/// stay available for lock releases and keep-alives. This type is thread-safe.
/// </summary>
internal sealed class LongRunningRequestLimiter(int maxConnections)
{
    private readonly int _max = Math.Max(1, maxConnections - Math.Max(1, maxConnections / 10));
    private int _open;

    public string Rejection =>
        $"This server has reached its limit of {_max} waiting requests and event streams over HTTP. "
        + $"The remaining connections are reserved for short requests such as releases.";

    /// <summary>Counts a new long-running request.</summary>
    /// <returns>False if the limit has been reached.</returns>
    public bool TryEnter()
    {
        if (Interlocked.Increment(ref _open) <= _max)
            return true;
        Leave();
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _open);
}
