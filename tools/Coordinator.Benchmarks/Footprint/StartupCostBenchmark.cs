using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>
/// Measures only the startup of <see cref="FootprintBenchmark"/>, in rounds that alternate between several builds.
/// </summary>
internal static class StartupCostBenchmark
{
    public static async Task<int> RunAsync(string[] args)
    {
        List<string?> programs = [];
        string? program;
        do
        {
            if (!BaselineOption.TryTake(ref args, out program))
                return 2;
            programs.Add(program);
        }
        while (program is not null);
        if (NumberOption.Rounds.Parse("footprint start", args) is not { } rounds)
            return 2;
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("footprint requires Linux, because it reads /proc.");
            return 2;
        }
        return await StopSignals.RunAsync(stopped => RunAsync(programs, rounds, stopped));
    }

    private static async Task RunAsync(List<string?> programs, int rounds, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        Console.WriteLine($"CPU seconds from the start of the only instance to its first lock: the median of {rounds} rounds, and its ratio to the first row.");
        FootprintBenchmark.UseDefaultSpinLimit();
        foreach (string mode in FootprintBenchmark.Modes)
            await CompareAsync(programs, mode, rounds, stopped);
    }

    private static async Task CompareAsync(List<string?> programs, string mode, int rounds, CancellationToken stopped)
    {
        Console.WriteLine(mode);
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
        // The first start creates the cluster, and is not counted.
        await MeasureAsync(programs[0], mode, database, stopped);
        List<double>[] seconds = await AlternatingRounds.MeasureAsync(programs, rounds, program => MeasureAsync(program, mode, database, stopped));
        double first = BenchmarkTargetResult.Median([.. seconds[0]]);
        foreach ((string? program, List<double> samples) in programs.Zip(seconds))
        {
            double median = BenchmarkTargetResult.Median([.. samples]);
            Console.WriteLine($"{Format(median)} s  {Format(median / first)}  ({string.Join(' ', samples.Select(Format))})  {program ?? "this build"}");
        }
    }

    private static async Task<double> MeasureAsync(string? program, string mode, PostgresPrimaryStandbyPair database, CancellationToken stopped)
    {
        stopped.ThrowIfCancellationRequested();
        await using ApplicationProcess instance = await ApplicationProcess.StartBuildAsync(
            program, [FootprintBenchmarkApp.Command, mode, database.ConnectionString], database);
        return ProcessUsageReader.Of([instance.Pid]).TotalSeconds;
    }

    private static string Format(double value) => value.ToString("F2", CultureInfo.InvariantCulture);
}
