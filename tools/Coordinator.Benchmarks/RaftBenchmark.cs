using System.Diagnostics;
using Coordinator.Raft;

namespace Coordinator.Benchmarks;

/// <summary>
/// Measures the in-memory Raft core from proposal to commit on the leader, with three nodes and 128-byte entries.
/// Batches are compared with a naive loop that proposes one entry and waits for its commit.
/// </summary>
internal static class RaftBenchmark
{
    private const int EntryBytes = 128;
    private static readonly int[] BatchSizes = [1, 16, 64, 256];

    public static int Run(string[] args)
    {
        if (NumberOption.Seconds.Parse("raft", args) is not { } seconds)
            return 2;
        Console.WriteLine($"{"entries/batch",16} {"entries/s",12} {"x naive",8} {"bytes/entry",12}");
        double naive = 0;
        foreach (int batch in BatchSizes)
        {
            Measure(batch, TimeSpan.FromSeconds(1));
            (double rate, double bytes) = Measure(batch, TimeSpan.FromSeconds(seconds));
            naive = batch == 1 ? rate : naive;
            Console.WriteLine($"{batch,16} {rate,12:F0} {rate / naive,8:F1} {bytes,12:F0}");
        }
        return 0;
    }

    private static (double EntriesPerSecond, double BytesPerEntry) Measure(int batch, TimeSpan duration)
    {
        var cluster = new InMemoryRaftCluster(nodes: 3);
        var proposals = new Proposal[batch];
        Array.Fill(proposals, new Proposal(new byte[EntryBytes], 0));
        long entries = 0;
        long allocated = GC.GetAllocatedBytesForCurrentThread();
        long startedAt = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(startedAt) < duration)
        {
            cluster.Commit(proposals);
            entries += batch;
        }
        double elapsed = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
        return (entries / elapsed, (GC.GetAllocatedBytesForCurrentThread() - allocated) / (double)entries);
    }
}
