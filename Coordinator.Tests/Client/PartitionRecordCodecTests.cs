using Coordinator.Client.Partitions;

namespace Coordinator.Tests.Client;

public sealed class PartitionRecordCodecTests
{
    [Fact]
    public async Task Reading_a_small_record_on_a_new_thread_allocates_little_memory()
    {
        byte[] record = PartitionRecordCodec.EncodeNames(["a", "b"]);

        long allocated = await Task.Factory.StartNew(
            () =>
            {
                long before = GC.GetAllocatedBytesForCurrentThread();
                _ = PartitionRecordCodec.DecodeNames(record);
                return GC.GetAllocatedBytesForCurrentThread() - before;
            },
            CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

        Assert.InRange(allocated, 0, 1024 * 1024);
    }

    [Fact]
    public void A_long_record_is_read_whole_and_a_truncated_or_oversized_record_is_unreadable()
    {
        string[] names = [.. Enumerable.Range(10_000, 10_000).Select(number => $"tenant-{number}")];
        byte[] record = PartitionRecordCodec.EncodeNames(names);

        Assert.Equal(names, PartitionRecordCodec.DecodeNames(record));
        Assert.Null(PartitionRecordCodec.DecodeNames(record.AsMemory(..^1)));
        Assert.Null(PartitionRecordCodec.DecodeNames(PartitionRecordCodec.EncodeNames([new string('a', 4 * 1024 * 1024)])));
    }
}
