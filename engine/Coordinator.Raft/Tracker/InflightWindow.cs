namespace Coordinator.Raft.Tracker;

/// <summary>
/// Tracks the window of unacknowledged append messages to one follower. It records the last entry index and the size of
/// each message, oldest first.
/// </summary>
/// <remarks>
/// The indexes are ascending. Nothing is added while the window is full, and the window always allows at least one
/// message.
/// </remarks>
internal sealed class InflightWindow(int maxMessages, long maxBytes)
{
    private (long Index, long Bytes)[] _ring = [];
    private int _start;
    private long _bytes;
    private int _window = int.MaxValue;

    public int Count { get; private set; }

    /// <summary>
    /// Whether the limit on the number or total size of in-flight messages has been reached. A byte limit of 0 means no
    /// limit. The message that crosses the byte limit is still accepted.
    /// </summary>
    public bool IsFull => Count >= Math.Min(_window, maxMessages) || (maxBytes != 0 && _bytes >= maxBytes);

    public void Add(long index, long bytes)
    {
        Invariant.Require(!IsFull, $"the in-flight window is full with {Count} messages and {_bytes} bytes");
        if (Count == _ring.Length)
        {
            Grow();
        }

        _ring[(_start + Count) % _ring.Length] = (index, bytes);
        Count++;
        _bytes += bytes;
    }

    /// <summary>Frees all messages up to an acknowledged index.</summary>
    public void FreeThrough(long index)
    {
        while (Count > 0 && _ring[_start].Index <= index)
        {
            _bytes -= _ring[_start].Bytes;
            _start = (_start + 1) % _ring.Length;
            Count--;
        }
    }

    public void Clear()
    {
        _start = 0;
        Count = 0;
        _bytes = 0;
    }

    /// <summary>
    /// Allows only one in-flight message, after the follower rejected an append. Otherwise, on a network that reorders
    /// messages, some messages of every full window would be rejected and resent indefinitely.
    /// </summary>
    public void Narrow() => _window = 1;

    /// <summary>
    /// Doubles the allowed number of in-flight messages, up to the configured maximum, after a message was
    /// acknowledged.
    /// </summary>
    public void Widen() => _window = _window > maxMessages / 2 ? int.MaxValue : _window * 2;

    private void Grow()
    {
        int size = (int)Math.Min(maxMessages, Math.Max(4L, _ring.Length * 2L));
        (long, long)[] larger = new (long, long)[size];
        for (int i = 0; i < Count; i++)
        {
            larger[i] = _ring[(_start + i) % _ring.Length];
        }

        _ring = larger;
        _start = 0;
    }
}
