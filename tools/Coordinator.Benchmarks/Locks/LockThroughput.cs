using System.Globalization;
using Coordinator.Benchmarks.Compare;

namespace Coordinator.Benchmarks.Locks;

/// <summary>
/// Measures how fast the second of two application instances acquires and releases locks, with each lock kind. When
/// Coordinator runs inside the application, the first instance is the primary instance, which hosts the peer.
/// </summary>
internal static class LockThroughput
{
    private const int ManyWorkers = 100;
    private const int ColdSeconds = 10;
    private const int Seconds = 3;

    private static readonly int[] Workers = [1, ManyWorkers];

    public static async Task MeasureAsync(int rounds, ApplicationDatabase database, SiloCluster cluster, CancellationToken stopped)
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
    public static Task CompareAsync(int rounds, ApplicationDatabase database, string baseline, CancellationToken stopped) => MeasureAsync(
        rounds, database,
        [
            new(LockImplementation.DistributedLock, LockImplementation.DistributedLock, database.ConnectionString),
            new(LockImplementation.InApplication, LockImplementation.InApplication, database.ConnectionString),
            new("the baseline", LockImplementation.InApplication, $"{database.ConnectionString};Database=baseline", baseline),
        ],
        stopped);

    private static async Task MeasureAsync(int rounds, ApplicationDatabase database, List<Subject> subjects, CancellationToken stopped)
    {
        List<ApplicationProcess> processes = [];
        try
        {
            foreach (Subject subject in Enumerable.Reverse(subjects))
            {
                int connectionsBefore = await database.CountConnectionsAsync();
                for (int instance = 0; instance < 2; instance++)
                    processes.Add(await subject.StartAsync(database));
                subject.Cold = await subject.MeasureAsync(ManyWorkers, ColdSeconds, stopped);
                subject.Connections = await database.CountConnectionsAsync() - connectionsBefore;
                await WarmUpAsync(subject, stopped);
            }

            Console.WriteLine($"Medians of {rounds} alternating rounds of {Seconds} s; times: throughput relative to DistributedLock in the same round");
            Console.WriteLine($"{"",-26}{"workers",8}{"ops/s",9}{"p50 ms",9}{"times",8}");
            foreach (int workers in Workers)
                Print(subjects, workers, await MeasureRoundsAsync(subjects, workers, rounds, stopped));
            Console.WriteLine($"The first {ColdSeconds} s of load on new processes, measured once:");
            Print(subjects, ManyWorkers, [.. subjects.Select(subject => new List<Result> { subject.Cold })]);
            PrintCosts(subjects);
        }
        finally
        {
            foreach (ApplicationProcess process in Enumerable.Reverse(processes))
                await process.DisposeAsync();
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
        foreach (int workers in Enumerable.Reverse(Workers))
            await subject.MeasureAsync(workers, seconds, stopped);
    }

    private static async Task<List<Result>[]> MeasureRoundsAsync(List<Subject> subjects, int workers, int rounds, CancellationToken stopped)
    {
        List<Result>[] results = [.. subjects.Select(_ => new List<Result>())];
        for (int round = 0; round < rounds; round++)
        {
            for (int turn = 0; turn < subjects.Count; turn++)
            {
                int i = (round + turn) % subjects.Count;
                results[i].Add(await subjects[i].MeasureAsync(workers, Seconds, stopped));
            }
        }
        return results;
    }

    /// <summary>Prints one line for each subject. The first subject is the baseline.</summary>
    private static void Print(List<Subject> subjects, int workers, List<Result>[] results)
    {
        foreach ((Subject subject, List<Result> own) in subjects.Zip(results))
        {
            Console.WriteLine(string.Create(
                CultureInfo.InvariantCulture,
                $"{subject.Name,-26}{workers,8}{BenchmarkResults.Median(own.Select(one => one.Rate)),9:F0}"
                + $"{BenchmarkResults.Median(own.Select(one => one.P50)),9:F2}"
                + $"{BenchmarkResults.Median(own.Zip(results[0], (a, b) => a.Rate / b.Rate)),8:F2}"));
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
        public string Name => name;

        public string Kind => kind;

        /// <summary>The instance that was started last.</summary>
        public ApplicationProcess Process { get; private set; } = null!;

        public Result Cold { get; set; }

        public int Connections { get; set; }

        public async Task<ApplicationProcess> StartAsync(ApplicationDatabase database) =>
            Process = await ApplicationProcess.StartBuildAsync(program, [LockApplication.Command, kind, address, database.ConnectionString], database);

        public async Task<Result> MeasureAsync(int workers, int seconds, CancellationToken stopped)
        {
            string[] figures = (await Process.RequestAsync($"measure {workers} {seconds}").WaitAsync(stopped)).Split(' ');
            return new Result(double.Parse(figures[1], CultureInfo.InvariantCulture), double.Parse(figures[2], CultureInfo.InvariantCulture));
        }
    }
}
