using System.Globalization;
using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.Locks;

/// <summary>
/// Measures how fast the second of two application instances acquires and releases locks, with each lock kind. When
/// Coordinator runs inside the application, the first instance is the primary instance, which hosts the peer.
/// </summary>
internal static class LockThroughputBenchmark
{
    private const int ManyWorkers = 100;
    private const int ColdSeconds = 10;
    private const int Seconds = 3;
    private const string OtherBuild = "the baseline";

    private static readonly int[] Workers = [1, ManyWorkers];

    public static async Task MeasureAsync(int rounds, PostgresPrimaryStandbyPair database, SiloCluster cluster, CancellationToken stopped)
    {
        // The client starts on a follower.
        string silos = string.Join(',', Enumerable.Reverse(await cluster.AddressesAsync(stopped)));
        await MeasureAsync(
            rounds, database, [.. LockImplementation.All.Select(
                kind => new Subject(kind, kind, kind == LockImplementation.Cluster ? silos : database.ConnectionString))], stopped);
        long memory = cluster.SiloPids.Sum(ProcessUsageReader.ResidentBytes) >> 20;
        Console.WriteLine($"The cluster's three silos use an additional {memory} MiB, and each peer has its own PostgreSQL.");
    }

    /// <summary>Compares the in-application locks of this build with those of another build.</summary>
    public static async Task CompareAsync(int rounds, PostgresPrimaryStandbyPair database, string baseline, CancellationToken stopped) => await MeasureAsync(
        rounds, database,
        [
            new(LockImplementation.DistributedLock, LockImplementation.DistributedLock, database.ConnectionString),
            new(LockImplementation.InApplication, LockImplementation.InApplication, database.ConnectionString),
            new(OtherBuild, LockImplementation.InApplication, await database.CreateDatabaseAsync("baseline"), baseline),
        ],
        stopped);

    private static async Task MeasureAsync(int rounds, PostgresPrimaryStandbyPair database, List<Subject> subjects, CancellationToken stopped)
    {
        try
        {
            List<Result>[] cold = await AlternatingRounds.MeasureAsync(subjects, rounds, MeasureColdAsync);
            foreach (Subject subject in Enumerable.Reverse(subjects))
            {
                int connectionsBefore = await database.CountConnectionsAsync();
                await subject.StartAsync(database);
                await WarmUpAsync(subject, stopped);
                subject.Connections = await database.CountConnectionsAsync() - connectionsBefore;
            }

            Console.WriteLine($"Medians of {rounds} alternating rounds of {Seconds} s; times: throughput relative to DistributedLock in the same round");
            Console.WriteLine($"{"",-26}{"workers",8}{"ops/s",9}{"p50 ms",9}{"times",8}");
            foreach (int workers in Workers)
                Print(subjects, workers, await AlternatingRounds.MeasureAsync(subjects, rounds, subject => subject.MeasureAsync(workers, Seconds, stopped)));
            Console.WriteLine($"The first {ColdSeconds} s of load on new application processes:");
            Print(subjects, ManyWorkers, cold);
            PrintCosts(subjects);
        }
        finally
        {
            foreach (Subject subject in subjects)
                await subject.StopAsync();
        }

        // No other application runs, because its JIT compiler would take a share of the CPU.
        async Task<Result> MeasureColdAsync(Subject subject)
        {
            await subject.StartAsync(database);
            Result result = await subject.MeasureAsync(ManyWorkers, ColdSeconds, stopped);
            await subject.StopAsync();
            return result;
        }
    }

    /// <summary>
    /// Runs load until the JIT has recompiled the hot code. That takes longer the more processes share the CPU.
    /// </summary>
    private static async Task WarmUpAsync(Subject subject, CancellationToken stopped)
    {
        int seconds = subject.Kind switch
        {
            LockImplementation.DistributedLock => 3,
            LockImplementation.InApplication => 10,
            _ => 20,
        };
        await subject.MeasureAsync(ManyWorkers, ColdSeconds + seconds, stopped);
        await subject.MeasureAsync(1, seconds, stopped);
    }

    /// <summary>Prints one line for each subject. The ratios refer to the first subject.</summary>
    private static void Print(List<Subject> subjects, int workers, List<Result>[] results)
    {
        foreach ((Subject subject, List<Result> own) in subjects.Zip(results))
        {
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{subject.Name,-26}{workers,8}{BenchmarkTargetResult.Median(own.Select(one => one.Rate)),9:F0}"
                + $"{BenchmarkTargetResult.Median(own.Select(one => one.P50)),9:F2}"
                + $"{BenchmarkTargetResult.Median(own.Zip(results[0], (a, b) => a.Rate / b.Rate)),8:F2}"));
        }

        if (subjects[^1].Name == OtherBuild)
        {
            PairedRatio ratio = PairedRatio.Of(results[^2].Select(one => one.Rate), results[^1].Select(one => one.Rate));
            Console.WriteLine($"  This build divided by the baseline: {ratio}");
        }
    }

    private static void PrintCosts(List<Subject> subjects)
    {
        Console.WriteLine();
        Console.WriteLine($"With {ManyWorkers} workers in one of two instances:");
        Console.WriteLine($"{"",-26}{"connections to the application's database",44}{"MiB of that instance",24}");
        foreach (Subject subject in subjects)
            Console.WriteLine($"{subject.Name,-26}{subject.Connections,44}{ProcessUsageReader.ResidentBytes(subject.Process.Pid) >> 20,24}");
    }

    private readonly record struct Result(double Rate, double P50);

    private sealed class Subject(string name, string kind, string address, string? program = null)
    {
        private readonly Stack<ApplicationProcess> _instances = [];

        public string Name => name;

        public string Kind => kind;

        /// <summary>The instance that was started last.</summary>
        public ApplicationProcess Process => _instances.Peek();

        public int Connections { get; set; }

        public async Task StartAsync(PostgresPrimaryStandbyPair database)
        {
            string[] arguments = [LockBenchmarkApp.Command, kind, address, database.ConnectionString];
            while (_instances.Count < 2)
                _instances.Push(await ApplicationProcess.StartBuildAsync(program, arguments, database));
        }

        public async Task StopAsync()
        {
            while (_instances.TryPop(out ApplicationProcess? instance))
                await instance.DisposeAsync();
        }

        public async Task<Result> MeasureAsync(int workers, int seconds, CancellationToken stopped)
        {
            string[] figures = (await Process.RequestAsync($"measure {workers} {seconds}").WaitAsync(stopped)).Split(' ');
            return new Result(double.Parse(figures[1], CultureInfo.InvariantCulture), double.Parse(figures[2], CultureInfo.InvariantCulture));
        }
    }
}
