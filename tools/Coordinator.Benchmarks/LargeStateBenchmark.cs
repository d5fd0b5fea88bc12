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
/// three silos with one peer each. With a baseline, it measures only the full single silo of each build, and reports
/// the medians of alternating restarts.
/// </summary>
internal static class LargeStateBenchmark
{
    private const int Peers = 3;
    private const int ValueBytes = 100;
    private const int Workers = 500;
    private const int KeysPerLock = 10;
    private const int LocksPerSession = 10;
    private const int ComparedRestarts = 6;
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
            await MeasureAsync(keys, ComparedRestarts, ("baseline", () => [SiloUnderTest.BeginBuild(baseline)]), ("this", BeginOne));
            return 0;
        }
        foreach (int count in (int[])[0, keys / 10, keys])
            await MeasureAsync(count, restarts: 1, ("this", BeginOne));
        await MeasureAsync(keys, restarts: 1, ("this", () => SiloCluster.BeginLinked(groups: 1)));
        return 0;

        static SiloUnderTest[] BeginOne() => [SiloUnderTest.BeginBuild(null)];
    }

    /// <summary>Fills a single silo with keys and locks, and leaves a large state with an average log.</summary>
    public static async Task FillAsync(SiloUnderTest silo, int keys)
    {
        await WholeAsync([silo]);
        await FillAsync(silo.Address, keys, keys / KeysPerLock);
        if (keys >= LargeStateKeys)
            await WriteAverageLogAsync(silo.Address, keys);
    }

    /// <summary>Fills the silos of each build, and then restarts the builds in alternating order.</summary>
    private static async Task MeasureAsync(int keys, int restarts, params (string Name, Func<SiloUnderTest[]> Begin)[] builds)
    {
        List<SiloUnderTest[]> clusters = [];
        try
        {
            List<string> fills = [];
            foreach ((string name, Func<SiloUnderTest[]> begin) in builds)
            {
                clusters.Add(begin());
                fills.Add($"{name,-8} {await MeasureFillAsync(clusters[^1], keys)}");
            }
            List<Restart>[] figures = await AlternatingRounds.MeasureAsync(clusters, restarts, silos => MeasureRestartAsync(silos, keys));
            foreach ((string fill, List<Restart> rounds) in fills.Zip(figures))
            {
                double Median(Func<Restart, double> figure) => BenchmarkTargetResult.Median(rounds.Select(figure));
                Console.WriteLine(
                    $"{fill} {Median(one => one.Seconds),9:F1} {Median(one => one.ProcessorSeconds),12:F1} {Median(one => one.Mebibytes),9:F0}"
                    + (restarts > 1 ? $"  (restarts: {string.Join(' ', rounds.Select(one => $"{one.Seconds:F1}"))})" : ""));
            }
        }
        finally
        {
            await Task.WhenAll(clusters.SelectMany(silos => silos).Select(silo => silo.DisposeAsync().AsTask()));
        }
    }

    /// <summary>Fills the silos and stops the last one.</summary>
    /// <returns>The formatted columns of the report.</returns>
    private static async Task<string> MeasureFillAsync(SiloUnderTest[] silos, int keys)
    {
        int locks = keys / KeysPerLock;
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
        return $"{silos.Length,5} {keys,9} {locks,8} {locks / LocksPerSession,9} {filled,9:F1} {longest.TotalMilliseconds,17:F0} "
            + $"{memory,9:F0} {memoryOfServers,15:F0} {Stopwatch.GetElapsedTime(startedAt).TotalSeconds,10:F1}";
    }

    /// <summary>Starts the last silo, and stops it again so that it does not affect the next measurement.</summary>
    private static async Task<Restart> MeasureRestartAsync(SiloUnderTest[] silos, int keys)
    {
        long startedAt = Stopwatch.GetTimestamp();
        await silos[^1].RestartAsync();
        await WholeAsync(silos);
        Restart restart = new(Stopwatch.GetElapsedTime(startedAt).TotalSeconds, ProcessUsageReader.Of([silos[^1].Pid]).TotalSeconds, MemoryOf(silos[^1..]));
        await RequireAsync(silos[^1].Address, keys, keys / KeysPerLock);
        await silos[^1].StopAsync();
        return restart;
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

    private sealed record Restart(double Seconds, double ProcessorSeconds, double Mebibytes);
}
