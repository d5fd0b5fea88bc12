namespace Coordinator.Raft.Core;

/// <summary>
/// Tracks and limits the payload size of a leader's uncommitted entries. After a leader change, the count can be too
/// low, but never too high.
/// </summary>
internal sealed class UncommittedSizeLimiter(long maxBytes)
{
    private long _bytes;

    /// <summary>
    /// The number of uncommitted bytes that can still be added before the limit is reached. The value is negative if
    /// the limit is exceeded.
    /// </summary>
    public long Room => maxBytes - _bytes;

    /// <summary>
    /// Adds bytes to the uncommitted size, or returns <see langword="false"/> if they would exceed the limit. A
    /// proposal of any size is accepted if no bytes are uncommitted. Entries without a payload are always accepted, so
    /// a new leader can append its first entry and can end a joint configuration.
    /// </summary>
    /// <param name="reserve">The number of bytes by which the limit can be exceeded.</param>
    public bool TryAdd(long bytes, long reserve = 0)
    {
        if (_bytes > 0 && bytes > 0 && bytes - reserve > Room)
        {
            return false;
        }

        _bytes += bytes;
        return true;
    }

    public void Remove(long bytes) => _bytes = Math.Max(0, _bytes - bytes);

    public void Reset() => _bytes = 0;
}
