namespace Coordinator.Silo.Http;

/// <summary>
/// How many HTTP requests are open that may last: waits for what others hold, and event streams. Each has a connection to itself.
/// Invariant: they never have all that the silo accepts, so that releases and keep-alives still get in. Thread-safe.
/// </summary>
internal sealed class LastingRequests(int connectionsMax)
{
    private readonly int _max = Math.Max(1, connectionsMax - Math.Max(1, connectionsMax / 10));
    private int _open;

    public string Refusal => $"This silo has {_max} waits and event streams open over HTTP. It keeps its other connections for what ends them.";

    /// <returns>False: there are as many as there may be.</returns>
    public bool TryEnter()
    {
        if (Interlocked.Increment(ref _open) <= _max)
            return true;
        Leave();
        return false;
    }

    public void Leave() => Interlocked.Decrement(ref _open);
}
