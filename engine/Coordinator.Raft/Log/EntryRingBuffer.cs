namespace Coordinator.Raft.Log;

/// <summary>A sequence of consecutive log entries that grows at the end and can shrink at either end.</summary>
/// <remarks>
/// Entries are stored in a ring of fixed-size chunks, and the log index determines each entry's slot. Appending and
/// dropping therefore copy no entries, and a slice within one chunk is a view of that chunk. Because slices can still
/// reference old slots, slots are never overwritten. A truncated chunk is copied before new entries are appended to it.
/// </remarks>
internal sealed class EntryRingBuffer
{
    private const int ChunkShift = 8;
    private const int ChunkSize = 1 << ChunkShift;
    private const int SlotMask = ChunkSize - 1;

    /// <summary>The size of the dropped entries from which it pays to copy the chunk that keeps them alive.</summary>
    private const int MaxDroppedBytes = 256 * 1024;

    // Index i is in the chunk at (i >> ChunkShift) & (length - 1). The length is a power of two.
    private Entry[]?[] _chunks = new Entry[]?[4];
    private long _droppedBytes;

    public EntryRingBuffer(long nextIndex) => Reset(nextIndex);

    /// <summary>The index of the first entry, or of the next entry to append if the ring is empty.</summary>
    public long First { get; private set; }

    /// <summary>The index of the last entry, or First - 1 if the ring is empty.</summary>
    public long Last { get; private set; }

    public int Count => (int)(Last - First + 1);

    public ref readonly Entry this[long index]
    {
        get
        {
            Invariant.Require(index >= First && index <= Last, $"entry {index} is not in [{First}, {Last}]");
            return ref ChunkAt(index)[index & SlotMask];
        }
    }

    public void Append(in Entry entry)
    {
        Invariant.Require(entry.Index == Last + 1, $"entry {entry.Index} appended after {Last}");
        ChunkToWrite(entry.Index)[entry.Index & SlotMask] = entry;
        Last = entry.Index;
    }

    public void Append(ReadOnlySpan<Entry> entries)
    {
        foreach (ref readonly Entry entry in entries)
        {
            Append(entry);
        }
    }

    /// <summary>Removes all entries and sets the index of the next entry.</summary>
    public void Reset(long nextIndex)
    {
        Array.Clear(_chunks);
        First = nextIndex;
        Last = nextIndex - 1;
    }

    /// <summary>Drops all entries up to and including an index.</summary>
    public void DropThrough(long index)
    {
        Invariant.Require(index >= First - 1 && index <= Last, $"drop through {index} is not in [{First}, {Last}]");
        long firstChunkKept = (index + 1) >> ChunkShift;
        for (long chunk = First >> ChunkShift; chunk < firstChunkKept; chunk++)
        {
            _chunks[chunk & (_chunks.Length - 1)] = null;
        }

        long chunkStart = firstChunkKept << ChunkShift;
        if (First <= chunkStart)
        {
            _droppedBytes = 0;
        }

        for (long dropped = Math.Max(First, chunkStart); dropped <= index; dropped++)
        {
            _droppedBytes += this[dropped].Data.Length;
        }

        First = index + 1;
        if (_droppedBytes >= MaxDroppedBytes)
        {
            Entry[] kept = CopyOf(ChunkAt(index), ChunkSize);
            Array.Clear(kept, 0, (int)(First & SlotMask));
            (_chunks[firstChunkKept & (_chunks.Length - 1)], _droppedBytes) = (kept, 0);
        }
    }

    /// <summary>Drops all entries at and after an index.</summary>
    public void TruncateFrom(long index)
    {
        Invariant.Require(index >= First && index <= Last + 1, $"truncation from {index} is not in [{First}, {Last}]");
        for (long chunk = (Last >> ChunkShift) + 1; chunk-- > index >> ChunkShift;)
        {
            ref Entry[]? slot = ref _chunks[chunk & (_chunks.Length - 1)];
            bool keepsSome = chunk == index >> ChunkShift && (index & SlotMask) != 0;
            slot = keepsSome && slot is not null ? CopyOf(slot, (int)(index & SlotMask)) : null;
        }

        Last = index - 1;
    }

    /// <summary>
    /// Returns the entries in [lo, hi), limited to an encoded size of <paramref name="maxBytes"/> but at least one
    /// entry.
    /// </summary>
    public EntrySlice Slice(long lo, long hi, long maxBytes)
    {
        Invariant.Require(
            lo >= First && lo <= hi && hi <= Last + 1, $"slice [{lo}, {hi}) is out of bounds [{First}, {Last}]");
        if (lo == hi)
        {
            return EntrySlice.Empty;
        }

        int count = CountWithin(lo, hi, maxBytes);
        int slot = (int)(lo & SlotMask);
        return slot + count <= ChunkSize
            ? new EntrySlice(ChunkAt(lo), slot, count)
            : new EntrySlice(Gather(lo, count), 0, count);
    }

    private static Entry[] CopyOf(Entry[] chunk, int count)
    {
        Entry[] copy = new Entry[ChunkSize];
        Array.Copy(chunk, copy, count);
        return copy;
    }

    private int CountWithin(long lo, long hi, long maxBytes)
    {
        int count = (int)(hi - lo);
        if (maxBytes == long.MaxValue)
        {
            return count;
        }

        long bytes = 0;
        for (int i = 0; i < count; i++)
        {
            bytes += EntrySizeCalculator.Encoded(ChunkAt(lo + i)[(lo + i) & SlotMask]);
            if (bytes > maxBytes)
            {
                return Math.Max(i, 1);
            }
        }

        return count;
    }

    private Entry[] Gather(long lo, int count)
    {
        Entry[] gathered = new Entry[count];
        for (int done = 0; done < count;)
        {
            int slot = (int)((lo + done) & SlotMask);
            int run = Math.Min(count - done, ChunkSize - slot);
            Array.Copy(ChunkAt(lo + done), slot, gathered, done, run);
            done += run;
        }

        return gathered;
    }

    private Entry[] ChunkAt(long index) => _chunks[(index >> ChunkShift) & (_chunks.Length - 1)]!;

    private Entry[] ChunkToWrite(long index)
    {
        long chunk = index >> ChunkShift;
        while (chunk - (First >> ChunkShift) >= _chunks.Length)
        {
            GrowRing();
        }

        return _chunks[chunk & (_chunks.Length - 1)] ??= new Entry[ChunkSize];
    }

    private void GrowRing()
    {
        Entry[]?[] larger = new Entry[]?[_chunks.Length * 2];
        for (long chunk = First >> ChunkShift; chunk <= Last >> ChunkShift; chunk++)
        {
            larger[chunk & (larger.Length - 1)] = _chunks[chunk & (_chunks.Length - 1)];
        }

        _chunks = larger;
    }
}
