namespace Coordinator.Replica.State;

/// <summary>
/// Ended holdings in blocks, the oldest first; the oldest block goes as a whole. Invariant: what was added is never changed, so a snapshot
/// that is written later shares it; and blocks begin at the same holdings on every replica, whether it has read a snapshot or not.
/// </summary>
internal sealed class EndedList(int kept) : ILargeList
{
    /// <summary>Characters of names and labels: past it there are fewer.</summary>
    public const long LengthMax = 4 * 1024 * 1024;

    public const int BlockSize = 256;

    private readonly Queue<Block> _blocks = new();
    private Block? _last;
    private long _length;

    public int Count { get; private set; }

    /// <summary>Over all that are kept. What came since it was last asked for is looked at then, so that a release costs nothing of it.</summary>
    public ulong Hash
    {
        get
        {
            ulong hash = 0;
            foreach (Block block in _blocks)
                hash += block.Hash();
            return hash;
        }
    }

    public void Add(in EndedHolding holding)
    {
        if (_last is not { Count: < BlockSize })
            _blocks.Enqueue(_last = new Block());
        _last.Add(holding);
        Count++;
        _length += holding.Length;
        while (_blocks.Count > 1 && (Count - _blocks.Peek().Count >= kept || _length > LengthMax))
        {
            Block oldest = _blocks.Dequeue();
            Count -= oldest.Count;
            _length -= oldest.Length;
        }
    }

    public IEnumerable<EndedHolding> NewestFirst()
    {
        foreach (Block block in _blocks.Reverse())
        {
            for (int i = block.Count - 1; i >= 0; i--)
                yield return block.Items[i];
        }
    }

    public IReadOnlyList<Action<SnapshotWriter>> Share() => [.. _blocks.Select(block => ToWrite(block.Items, block.Count))];

    private static Action<SnapshotWriter> ToWrite(EndedHolding[] items, int count) => writer =>
    {
        for (int i = 0; i < count; i++)
            SnapshotEnded.Write(items[i], writer);
    };

    private sealed class Block
    {
        private ulong _hash;
        private int _hashed;

        /// <summary>Grows: most groups have few.</summary>
        public EndedHolding[] Items { get; private set; } = new EndedHolding[4];

        public int Count { get; private set; }

        public long Length { get; private set; }

        public void Add(in EndedHolding holding)
        {
            if (Count == Items.Length)
            {
                // Not in its place: a snapshot may have the old one.
                var larger = new EndedHolding[Items.Length * 4];
                Items.CopyTo(larger, 0);
                Items = larger;
            }
            Items[Count++] = holding;
            Length += holding.Length;
        }

        public ulong Hash()
        {
            for (; _hashed < Count; _hashed++)
                _hash += Items[_hashed].Hash();
            return _hash;
        }
    }
}
