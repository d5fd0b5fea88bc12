using System.Collections;
using System.Runtime.InteropServices;

namespace Coordinator.Replica.State;

/// <summary>A queue that stores its items by value in blocks, and shares those blocks with its copies.</summary>
/// <remarks>
/// History items live long enough to reach the oldest generation. As separate objects, they would leave gaps between
/// the stored keys, which only a blocking garbage collection closes.
/// Invariant: a slot that a copy can read is never modified.
/// </remarks>
internal sealed class BlockQueue<T> : IReadOnlyList<T>
    where T : struct
{
    public const int BlockSize = 64;

    private List<T[]> _blocks = [];

    // The offset of the first item from the start of the first block. Dropped blocks are empty arrays.
    private int _start;

    // The blocks in this range can be shared with a copy.
    private int _sharedFrom;
    private int _sharedUntil;

    public int Count { get; private set; }

    /// <summary>The total number of dropped items. An item's index plus this number never changes.</summary>
    public long Dropped { get; private set; }

    /// <summary>Returns a reference to an item, which is valid until the queue changes.</summary>
    public ref readonly T this[int index]
    {
        get
        {
            if ((uint)index >= (uint)Count)
                throw new ArgumentOutOfRangeException(nameof(index));
            return ref _blocks[(_start + index) / BlockSize][(_start + index) % BlockSize];
        }
    }

    T IReadOnlyList<T>.this[int index] => this[index];

    public void Add(in T item)
    {
        (int block, int slot) = Math.DivRem(_start + Count, BlockSize);
        // The first block starts small, because many queues stay short.
        if (slot == 0)
            _blocks.Add(new T[block == 0 ? 1 : BlockSize]);
        ref T[] items = ref CollectionsMarshal.AsSpan(_blocks)[block];
        if (slot == items.Length)
            Array.Resize(ref items, slot * 4);
        items[slot] = item;
        Count++;
    }

    /// <summary>Removes the first item, and releases its references immediately.</summary>
    public void DropFirst()
    {
        if (Count == 0)
            throw new InvalidOperationException("The queue is empty.");
        int block = _start / BlockSize;
        if (block >= _sharedFrom && block < _sharedUntil)
            (_blocks[block], _sharedFrom) = ((T[])_blocks[block].Clone(), block + 1);
        _blocks[block][_start++ % BlockSize] = default;
        Count--;
        Dropped++;
        if (_start % BlockSize != 0)
            return;
        _blocks[block] = [];
        if (_start < Count)
            return;
        _blocks.RemoveRange(0, block + 1);
        (_start, _sharedFrom, _sharedUntil) = (0, 0, Math.Max(0, _sharedUntil - block - 1));
    }

    /// <summary>Returns a copy that starts at an index. Another thread can read it while this queue changes.</summary>
    public IReadOnlyList<T> Copy(int first = 0)
    {
        (_sharedFrom, _sharedUntil) = (0, _blocks.Count);
        int start = _start + first;
        return new BlockQueue<T> { _blocks = _blocks[(start / BlockSize)..], _start = start % BlockSize, Count = Count - first };
    }

    public IEnumerator<T> GetEnumerator()
    {
        for (int i = 0; i < Count; i++)
            yield return this[i];
    }

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
}
