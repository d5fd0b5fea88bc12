using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
using Coordinator.Benchmarks.Soak;
using Npgsql;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>
/// Measures both sides of the snapshot interval of application instances: the WAL that locks write, and a takeover just
/// before the next snapshot, when the log is longest.
/// </summary>
internal static class SnapshotCostBenchmark
{
    private const int Locks = 100_000;
    private const int BatchLocks = 500;
    private static readonly State Empty = new("no settings", "fill 0");
    private static readonly NumberOption Rounds = NumberOption.Rounds with { Default = 3, Min = 0 };

    /// <summary>The time after the start of an instance in which its startup work ends.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2.5);

    public static async Task<int> RunAsync(string[] args)
    {
        if (!BaselineOption.TryTake(ref args, out string? baseline) || Rounds.Parse("snapshots", args) is not { } rounds)
            return 2;
        return await StopSignals.RunAsync(async stopped =>
        {
            Console.WriteLine(MachineDescription.Description);
            Console.WriteLine($"Two instances, {Locks:N0} locks, 100 at a time. The stall is the median of {rounds} takeovers, followed by each takeover.");
            await MeasureAsync([null], Empty, rounds: 0, stopped);
            foreach (State state in (State[])[new("a full history", "history"), new("20 MB of random text", "fill 20")])
                await MeasureAsync(baseline is null ? [null] : [null, baseline], state, rounds, stopped);
        });
    }

    /// <summary>Measures the WAL of each build, and then their takeovers in alternating order.</summary>
    /// <param name="programs">The builds of this program, where <see langword="null"/> is this build.</param>
    private static async Task MeasureAsync(string?[] programs, State state, int rounds, CancellationToken stopped)
    {
        Stack<IAsyncDisposable> started = [];
        try
        {
            List<Build> builds = [];
            foreach (string? program in programs)
            {
                // A new server has no checkpoint while its WAL is measured. After a checkpoint, the first change of
                // each page writes the whole page to the WAL, which would burden only the build that runs then.
                PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
                started.Push(database);
                TakeoverAppProcessPair pair = await TakeoverAppProcessPair.StartAsync(database, ttl: null, isIsolated: false, program, stopped);
                started.Push(pair);
                builds.Add(await MeasureWalAsync(program is null ? "This build" : "Baseline", pair, state, stopped));
            }
            List<double>[] stalls = await AlternatingRounds.MeasureAsync(builds, rounds, build => TakeOverAsync(build.Pair, build.Interval, stopped));
            foreach ((Build build, List<double> seconds) in builds.Zip(stalls))
                Print(build, state, seconds);
        }
        finally
        {
            while (started.TryPop(out IAsyncDisposable? part))
                await part.DisposeAsync();
        }
    }

    private static async Task<Build> MeasureWalAsync(string name, TakeoverAppProcessPair pair, State state, CancellationToken stopped)
    {
        await pair.FindPrimaryAsync(stopped);
        await pair.Primary.RequestAsync(state.Command);
        // The settings reach the snapshot only when the first snapshot is due.
        long filledAt = await LockAsync(pair, stopped);
        while (state != Empty && await ReadSnapshotIndexAsync(pair, stopped) < filledAt)
            await LockAsync(pair, stopped);

        DatabaseUsage before = await DatabaseUsage.ReadAsync([pair.ConnectionString], stopped);
        HashSet<long> snapshots = [await ReadSnapshotIndexAsync(pair, stopped)];
        for (int locks = 0; locks < Locks; locks += BatchLocks)
        {
            await LockAsync(pair, stopped);
            snapshots.Add(await ReadSnapshotIndexAsync(pair, stopped));
        }
        DatabaseUsage after = await DatabaseUsage.ReadAsync([pair.ConnectionString], stopped);
        return new Build(name, pair, (after.WalBytes - before.WalBytes) / Locks, [.. snapshots.Order()]);
    }

    private static void Print(Build build, State state, List<double> stalls)
    {
        Console.Write($"{build.Name,-12}{state.Name,20}: {build.WalBytesPerLock,5:N0} bytes of WAL a lock, {build.Snapshots.Length - 1,2} snapshots");
        if (stalls.Count > 0)
        {
            Console.Write($" at least {build.Interval:N0} entries apart, longest stall {BenchmarkTargetResult.Median(stalls):F2} s "
                + $"({string.Join(' ', stalls.Select(stall => stall.ToString("F2", CultureInfo.InvariantCulture)))})");
        }
        Console.WriteLine();
    }

    private static async Task<double> TakeOverAsync(TakeoverAppProcessPair pair, long interval, CancellationToken stopped)
    {
        // A lock has two entries. Stop one or two batches before the next snapshot.
        const long BatchEntries = 2 * BatchLocks;
        long remaining;
        do
        {
            remaining = interval - (await LockAsync(pair, stopped) - await ReadSnapshotIndexAsync(pair, stopped));
        }
        while (remaining is < BatchEntries or > 3 * BatchEntries);
        await Task.Delay(SettleTime, stopped);
        await pair.Standby.RequestAsync("probe");
        await pair.Primary.KillAsync();
        double stall = double.Parse(await pair.Standby.RequestAsync("report"), CultureInfo.InvariantCulture);
        await pair.RestartPrimaryAsync();
        await pair.FindPrimaryAsync(stopped);
        return stall;
    }

    /// <summary>Acquires and releases a batch of locks, and returns the log index of the last grant.</summary>
    private static async Task<long> LockAsync(TakeoverAppProcessPair pair, CancellationToken stopped) =>
        long.Parse(await pair.Primary.RequestAsync($"locks {BatchLocks}").WaitAsync(stopped), CultureInfo.InvariantCulture);

    private static async Task<long> ReadSnapshotIndexAsync(TakeoverAppProcessPair pair, CancellationToken stopped)
    {
        await using NpgsqlConnection connection = new(pair.ConnectionString);
        await connection.OpenAsync(stopped);
        await using NpgsqlCommand read = new("SELECT max(snapshot_index) FROM coordinator.peer", connection);
        return (long)(await read.ExecuteScalarAsync(stopped))!;
    }

    /// <param name="Command">The command of the <see cref="TakeoverBenchmarkApp"/> that writes the settings.</param>
    private sealed record State(string Name, string Command);

    /// <param name="Snapshots">The log indexes of the snapshots, starting with the last one before the locks.</param>
    private sealed record Build(string Name, TakeoverAppProcessPair Pair, double WalBytesPerLock, long[] Snapshots)
    {
        public long Interval => Snapshots.Zip(Snapshots.Skip(1), (earlier, later) => later - earlier).Min();
    }
}
