using System.Diagnostics;
using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using Coordinator.Benchmarks.Compare;
using Coordinator.Client;
using Coordinator.Contracts;

namespace Coordinator.Benchmarks;

/// <summary>
/// Measures memory use, write stalls during snapshots, and restart time with a large state. The benchmark first runs a
/// single silo that hosts all three peers, and measures it with 0%, 10% and 100% of the keys. The benchmark then runs
/// three silos with one peer each. With a baseline, it measures only the full single silo of each build.
/// </summary>
internal static class LargeStateBenchmark
{
    private const int Peers = 3;
    private const int ValueBytes = 100;
    private const int Workers = 500;
    private const int KeysPerLock = 10;
    private const int LocksPerSession = 10;
    private const double Mebibyte = 1 << 20;

    /// <summary>From this size, a snapshot is due every 200,000 entries. An average restart replays half.</summary>
    private const int LargeStateKeys = 300_000;
    private const int AverageReplayEntries = 100_000;

    private static readonly TimeSpan MaxWholeTime = TimeSpan.FromMinutes(2);
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(5);

    public static async Task<int> RunAsync(string[] args)
    {
        if (!BaselineOption.TryTake(ref args, out string? baseline) || NumberOption.Keys.Parse("fill", args) is not { } keys)
            return 2;
        Console.WriteLine(MachineDescription.Description);
        Console.WriteLine(
            $"{"build",-8} {"silos",5} {"keys",9} {"locks",8} {"sessions",9} {"fill s",9} {"longest write ms",17} {"silo MiB",9} "
            + $"{"PostgreSQL MiB",15} {"stop s",10} {"restart s",9} {"CPU s",12} {"silo MiB",9}");
        if (baseline is not null)
        {
            await MeasureAsync(() => [SiloUnderTest.BeginBuild(baseline)], keys, "baseline");
            await MeasureAsync(() => [SiloUnderTest.BeginBuild(null)], keys);
            return 0;
        }
        foreach (int count in (int[])[0, keys / 10, keys])
            await MeasureAsync(() => [SiloUnderTest.BeginBuild(null)], count);
        await MeasureAsync(() => SiloCluster.BeginLinked(groups: 1), keys);
        return 0;
    }

    private static async Task MeasureAsync(Func<SiloUnderTest[]> begin, int keys, string build = "this")
    {
        int locks = keys / KeysPerLock;
        SiloUnderTest[] silos = begin();
        try
        {
            await WholeAsync(silos);
            long startedAt = Stopwatch.GetTimestamp();
            TimeSpan longest = await FillAsync(silos[0].Address, keys, locks);
            double filled = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
            double memory = MemoryOf(silos);
            int[][] servers = [.. silos.SelectMany(silo => PostgresServer.FindAll(silo.DataFolder)).Select(server => ProcessUsageReader.Tree(server.Pid))];
            double memoryOfServers = servers.Average(ProcessUsageReader.TreeBytes) / Mebibyte;

            if (keys >= LargeStateKeys)
                await WriteAverageLogAsync(silos[0].Address, keys);
            startedAt = Stopwatch.GetTimestamp();
            await silos[^1].StopAsync();
            double stopped = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
            startedAt = Stopwatch.GetTimestamp();
            await silos[^1].RestartAsync();
            await WholeAsync(silos);
            double serves = Stopwatch.GetElapsedTime(startedAt).TotalSeconds;
            double processor = ProcessUsageReader.Of([silos[^1].Pid]).TotalSeconds;
            await RequireAsync(silos[^1].Address, keys, locks);
            Console.WriteLine(
                $"{build,-8} {silos.Length,5} {keys,9} {locks,8} {locks / LocksPerSession,9} {filled,9:F1} {longest.TotalMilliseconds,17:F0} "
                + $"{memory,9:F0} {memoryOfServers,15:F0} {stopped,10:F1} {serves,9:F1} {processor,12:F1} {MemoryOf(silos[^1..]),9:F0}");
        }
        finally
        {
            await Task.WhenAll(silos.Select(silo => silo.DisposeAsync().AsTask()));
        }
    }

    /// <summary>Returns the average resident memory per silo in MiB.</summary>
    private static double MemoryOf(SiloUnderTest[] silos) => silos.Average(silo => ProcessUsageReader.ResidentBytes(silo.Pid)) / Mebibyte;

    /// <summary>
    /// Waits until all silos are ready and all peers have caught up. Readiness alone is not enough, because a silo can
    /// forward requests to other silos before its own peer has caught up.
    /// </summary>
    private static async Task WholeAsync(SiloUnderTest[] silos)
    {
        await Task.WhenAll(silos.Select(silo => silo.ReadyAsync()));
        using HttpClient http = new();
        long startedAt = Stopwatch.GetTimestamp();
        while (true)
        {
            using JsonDocument status = JsonDocument.Parse(await http.GetStringAsync(new Uri(silos[0].Address + "/v1/status")));
            if (status.RootElement.GetProperty("groups")[0].GetProperty("votersCaughtUp").GetInt32() == Peers)
                return;
            if (Stopwatch.GetElapsedTime(startedAt) > MaxWholeTime)
                throw new InvalidOperationException($"Not all peers caught up within {MaxWholeTime}.");
            await Task.Delay(50);
        }
    }

    /// <summary>Fills the cluster with keys and locks.</summary>
    /// <returns>The longest write latency that a second client observed during the fill.</returns>
    private static async Task<TimeSpan> FillAsync(string address, int keys, int locks)
    {
        byte[] value = new byte[ValueBytes];
        await using CoordinatorClient client = new(address), watched = new(address);
        await using WireConnection connection = await WireConnection.OpenAsync(address, CancellationToken.None);
        return await LongestWriteProbe.UntilAsync(
            FillAsync(client, connection, keys, locks),
            () => watched.Configuration.PutAsync("bench/probe", value), ProbeInterval);
    }

    /// <summary>
    /// Writes the keys and acquires the locks. All sessions share one wire connection, because the .NET client would
    /// open one connection per session.
    /// </summary>
    private static async Task FillAsync(CoordinatorClient client, WireConnection connection, int keys, int locks)
    {
        await ShareAsync(keys, i => client.Configuration.PutAsync(KeyOf(i), RandomNumberGenerator.GetBytes(ValueBytes)));
        await ShareAsync(locks / LocksPerSession, async i =>
        {
            long session = await connection.OpenSessionAsync();
            for (int one = 0; one < LocksPerSession; one++)
            {
                await connection.ExecuteAsync(new Command
                {
                    SessionId = session,
                    RequestId = one + 1,
                    AnsweredBelow = one + 1,
                    AcquireLock = new AcquireLock { Name = LockOf((i * LocksPerSession) + one) },
                });
            }
        });
    }

    /// <summary>
    /// Overwrites keys until an average number of entries follows the last snapshot. Otherwise, the restart time would
    /// depend mostly on where the fill happened to end.
    /// </summary>
    private static async Task WriteAverageLogAsync(string address, int keys)
    {
        const int Step = 2_000;
        await using CoordinatorClient client = new(address);
        using HttpClient http = new();
        for (int written = 0; await ReadReplayEntriesAsync() is < AverageReplayEntries or > AverageReplayEntries + (2 * Step); written += Step)
        {
            if (written > 10 * AverageReplayEntries)
                throw new InvalidOperationException($"The log never had {AverageReplayEntries} entries after its snapshot.");
            await ShareAsync(Step, i => client.Configuration.PutAsync(KeyOf((written + i) % keys), RandomNumberGenerator.GetBytes(ValueBytes)));
        }

        async Task<long> ReadReplayEntriesAsync()
        {
            using JsonDocument status = JsonDocument.Parse(await http.GetStringAsync(new Uri(address + "/v1/status")));
            JsonElement peer = status.RootElement.GetProperty("groups")[0].GetProperty("peers")[0];
            long Index(string name) => long.Parse(peer.GetProperty(name).ToString(), CultureInfo.InvariantCulture);
            return Index("lastIndex") - Index("snapshotIndex");
        }
    }

    /// <summary>Verifies that the restarted silo still has the last key and the last lock.</summary>
    private static async Task RequireAsync(string address, int keys, int locks)
    {
        if (keys == 0)
            return;
        await using CoordinatorClient client = new(address);
        if (await client.Configuration.GetAsync(KeyOf(keys - 1)) is null || await client.Locks.TryAcquireAsync(LockOf(locks - 1)) is not null)
            throw new InvalidOperationException("The silo lost keys or locks in the restart.");
    }

    private static string KeyOf(int i) => $"bench/{i:D8}";

    private static string LockOf(int i) => $"bench/lock/{i:D8}";

    private static Task ShareAsync(int count, Func<int, Task> operation)
    {
        int next = -1;
        return Task.WhenAll(Enumerable.Range(0, Workers).Select(_ => Task.Run(async () =>
        {
            for (int i = Interlocked.Increment(ref next); i < count; i = Interlocked.Increment(ref next))
                await operation(i);
        })));
    }
}
