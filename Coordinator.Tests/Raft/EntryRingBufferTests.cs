using System.Runtime.CompilerServices;
using Coordinator.Raft;
using Coordinator.Raft.Log;

namespace Coordinator.Tests.Raft;

public sealed class EntryRingBufferTests
{
    private const int EntryBytes = 100_000;

    [Fact]
    public void Large_dropped_entries_are_freed_before_their_chunk_is_full()
    {
        EntryRingBuffer ring = new(1);
        WeakReference[] data = Append(ring, 10);

        for (int index = 1; index <= 6; index++)
            ring.DropThrough(index);
        GC.Collect();

        Assert.DoesNotContain(data[..6], entry => entry.IsAlive);
        Assert.Equal(EntryBytes, ring[7].Data.Length);
    }

    [Fact]
    public void A_slice_keeps_its_entries_after_they_are_dropped()
    {
        EntryRingBuffer ring = new(1);
        Append(ring, 10);
        EntrySlice slice = ring.Slice(1, 11, long.MaxValue);

        ring.DropThrough(10);
        Append(ring, 1);

        Assert.Equal((1, EntryBytes), (slice[0].Index, slice[0].Data.Length));
        Assert.Equal(11, ring[11].Index);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference[] Append(EntryRingBuffer ring, int count) => [.. Enumerable.Range(0, count).Select(_ =>
    {
        byte[] data = new byte[EntryBytes];
        ring.Append(new Entry(new Term(1), ring.Last + 1, EntryType.Normal, data));
        return new WeakReference(data);
    })];
}
