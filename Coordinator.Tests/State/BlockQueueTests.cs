using System.Runtime.CompilerServices;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class BlockQueueTests
{
    [Theory]
    [InlineData(1, 10)]
    [InlineData(2, 300)]
    [InlineData(3, 2_000)]
    public void The_queue_behaves_like_a_list_and_its_copies_never_change(int seed, int stepsPerCopy)
    {
        var random = new Random(seed);
        BlockQueue<int> queue = [];
        List<int> model = [];
        List<(int[] Expected, IReadOnlyList<int> Copy)> copies = [];
        for (int step = 0, added = 0; step < 20_000; step++)
        {
            // Alternate between growing and shrinking, so that blocks are added and removed.
            if (model.Count == 0 || random.Next(10) < (step / 1_500 % 2 == 0 ? 7 : 2))
            {
                queue.Add(++added);
                model.Add(added);
            }
            else
            {
                Assert.Equal(model[0], queue[0]);
                queue.DropFirst();
                model.RemoveAt(0);
            }
            Assert.Equal((model.Count, added - model.Count), (queue.Count, queue.Dropped));
            int first = random.Next(2) * random.Next(model.Count + 1);
            if (random.Next(stepsPerCopy) == 0)
                copies.Add(([.. model.Skip(first)], queue.Copy(first)));
        }

        Assert.Contains(copies, one => one.Expected.Length > BlockQueue<int>.BlockSize);
        Assert.All(copies, one => Assert.Equal(one.Expected, one.Copy.ToArray()));
    }

    [Fact]
    public void A_dropped_item_can_be_collected_while_its_block_is_in_use()
    {
        BlockQueue<ReadOnlyMemory<byte>> queue = [];
        WeakReference dropped = AddValue(queue), kept = AddValue(queue);

        queue.DropFirst();
        GC.Collect();

        Assert.Equal((false, true), (dropped.IsAlive, kept.IsAlive));
        Assert.Throws<ArgumentOutOfRangeException>(() => queue[-1]);
        Assert.Throws<ArgumentOutOfRangeException>(() => queue[1]);
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference AddValue(BlockQueue<ReadOnlyMemory<byte>> queue)
    {
        byte[] value = new byte[16];
        queue.Add(value);
        return new WeakReference(value);
    }
}
