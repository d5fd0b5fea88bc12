using System.Diagnostics;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>Measures the start of an instance that finds a running primary instance.</summary>
internal static class JoinBenchmark
{
    /// <summary>The pause before each start, in which the primary instance finishes its own compilation.</summary>
    private static readonly TimeSpan Settle = TimeSpan.FromSeconds(2);

    /// <param name="programs">The builds of this program, where <see langword="null"/> is this build.</param>
    public static async Task RunAsync(List<string?> programs, int rounds, CancellationToken stopped)
    {
        const string Mode = nameof(InstanceConnections.Direct);
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);

        // The oldest build creates the cluster, so that every build supports its feature level.
        await MeasureAsync(new(programs[0], Mode), database, stopped);
        await using ApplicationProcess primary = await StartAsync(new(Program: null, Mode), database);
        await MeasureAsync(new(Program: null, Mode), database, stopped);

        Row[] rows =
        [
            new(Program: null, FootprintBenchmarkApp.DistributedLock),
            .. programs.Select(program => new Row(program, Mode)),
            .. programs.Select(program => new Row(program, Mode, FootprintBenchmarkApp.LiveSettings)),
        ];
        List<Join>[] joins = await AlternatingRounds.MeasureAsync(rows, rounds, row => MeasureAsync(row, database, stopped));

        Console.WriteLine($"A joining instance: the medians of {rounds} rounds, and their ratios to the first row.");
        Console.WriteLine("Seconds to the first lock | CPU seconds to the first lock | Seconds until it can take over");
        foreach ((Row row, List<Join> samples) in rows.Zip(joins))
        {
            string Cell(Func<Join, TimeSpan> figure) =>
                FormattableString.Invariant($"{Median(samples, figure):F2} s  {Median(samples, figure) / Median(joins[0], figure):F2}");

            Console.WriteLine($"{Cell(join => join.FirstLock)} | {Cell(join => join.Cpu)} | {Cell(join => join.Joined)}  {row.Title}");
        }
    }

    private static double Median(List<Join> samples, Func<Join, TimeSpan> figure) =>
        BenchmarkTargetResult.Median(samples.Select(sample => figure(sample).TotalSeconds));

    private static Task<ApplicationProcess> StartAsync(Row row, PostgresPrimaryStandbyPair database) =>
        ApplicationProcess.StartBuildAsync(row.Program, [FootprintBenchmarkApp.Command, row.Kind, database.ConnectionString, .. row.Options], database);

    private static async Task<Join> MeasureAsync(Row row, PostgresPrimaryStandbyPair database, CancellationToken stopped)
    {
        await Task.Delay(Settle, stopped);
        long startedAt = Stopwatch.GetTimestamp();
        await using ApplicationProcess instance = await StartAsync(row, database);
        (TimeSpan firstLock, TimeSpan cpu) = (Stopwatch.GetElapsedTime(startedAt), ProcessUsageReader.Of([instance.Pid]));
        await instance.RequestAsync(FootprintBenchmarkApp.Joined);
        return new Join(firstLock, cpu, Stopwatch.GetElapsedTime(startedAt));
    }

    private sealed record Row(string? Program, string Kind, params string[] Options)
    {
        public string Title => string.Join(", ", [Kind, .. Options, Program ?? "this build"]);
    }

    private sealed record Join(TimeSpan FirstLock, TimeSpan Cpu, TimeSpan Joined);
}
