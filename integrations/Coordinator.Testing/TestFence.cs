using Coordinator.Client;

namespace Coordinator.Testing;

/// <summary>
/// An in-memory fencing token check for a test's fake data stores. It records the highest fencing token that it has
/// seen and rejects lower tokens, like <c>UPDATE … WHERE fence &lt;= @token</c>. This class is thread-safe.
/// </summary>
public sealed class TestFence
{
    private readonly Lock _gate = new();
    private long _highest;

    /// <summary>Gets the token below which writes are rejected, or 0 if the fence has not seen a token yet.</summary>
    public long Highest
    {
        get
        {
            lock (_gate)
                return _highest;
        }
    }

    /// <summary>Checks a fencing token and records it if it is accepted.</summary>
    /// <param name="fencingToken">The token of the writer.</param>
    /// <returns>
    /// <see langword="true"/> if the write is allowed, or <see langword="false"/> if a later holder has already used
    /// the fence.
    /// </returns>
    public bool Admits(long fencingToken) => Admits(fencingToken, fencingToken);

    /// <summary>
    /// Checks a handle's fencing token and, if the token is accepted, records the handle's
    /// <see cref="HoldingHandle.Floor"/>.
    /// </summary>
    /// <remarks>
    /// Concurrent readers or semaphore holders do not cause each other to be rejected. Only tokens that are older than
    /// the token of the earliest concurrent holder are rejected.
    /// </remarks>
    /// <param name="held">The handle of the writer.</param>
    /// <returns>
    /// <see langword="true"/> if the write is allowed, or <see langword="false"/> if a later holder has already used
    /// the fence.
    /// </returns>
    public bool Admits(HoldingHandle held)
    {
        ArgumentNullException.ThrowIfNull(held);
        return Admits(held.FencingToken, held.Floor);
    }

    private bool Admits(long token, long floor)
    {
        lock (_gate)
        {
            if (token < _highest)
                return false;
            _highest = Math.Max(_highest, floor);
            return true;
        }
    }
}
