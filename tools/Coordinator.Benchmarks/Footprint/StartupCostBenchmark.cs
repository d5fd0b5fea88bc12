using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Footprint;

/// <summary>
/// Measures the CPU time of an application's startup, in rounds that alternate between several builds and options.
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
        FootprintBenchmark.UseDefaultSpinLimit();
        await JoinBenchmark.RunAsync(programs, rounds, stopped);

        Console.WriteLine($"CPU seconds from the start of the only instance: the median of {rounds} rounds, and its ratio to the first row.");
        foreach (string mode in FootprintBenchmark.Modes)
        {
            await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
            // The first start creates the cluster, and is not counted.
            await MeasureFirstLockAsync(programs[0], mode, database, stopped);

            Row[] locks = [.. programs.Select(program => new Row(NameOf(program), () => MeasureFirstLockAsync(program, mode, database, stopped)))];
            await CompareAsync($"{mode}, to the first lock", locks, rounds);
            await CompareAsync($"{mode}, to the first HTTP response", [.. ListResponseRows(programs, mode, database, stopped)], rounds);
        }
    }

    private static IEnumerable<Row> ListResponseRows(List<string?> programs, string mode, PostgresPrimaryStandbyPair database, CancellationToken stopped)
    {
        Row RowOf(string title, string? program, string kind, params string[] settings) => new(
            $"{title}, {NameOf(program)}",
            () => MeasureFirstResponseAsync(program, [FirstResponseBenchmarkApp.Command, kind, database.ConnectionString, .. settings], database, stopped));

        yield return RowOf("DistributedLock.Postgres", program: null, FootprintBenchmarkApp.DistributedLock);
        foreach (bool hasSettings in (bool[])[false, true])
        {
            string title = hasSettings ? "With live settings" : "AddCoordinator";
            string liveSettings = $"--{FootprintBenchmarkApp.LiveSettings}={hasSettings}";
            foreach (string? program in programs)
                yield return RowOf(title, program, mode, liveSettings);
            // A baseline might not know the option.
            yield return RowOf($"{title} and StartInBackground", program: null, mode, liveSettings, "--Coordinator:StartInBackground=true");
        }
    }

    private static async Task CompareAsync(string title, Row[] rows, int rounds)
    {
        Console.WriteLine(title);
        List<double>[] seconds = await AlternatingRounds.MeasureAsync(rows, rounds, row => row.MeasureAsync());
        double first = BenchmarkTargetResult.Median([.. seconds[0]]);
        foreach ((Row row, List<double> samples) in rows.Zip(seconds))
        {
            double median = BenchmarkTargetResult.Median([.. samples]);
            Console.WriteLine($"{Format(median)} s  {Format(median / first)}  ({string.Join(' ', samples.Select(Format))})  {row.Title}");
        }
    }

    private static async Task<double> MeasureFirstLockAsync(string? program, string mode, PostgresPrimaryStandbyPair database, CancellationToken stopped)
    {
        stopped.ThrowIfCancellationRequested();
        await using ApplicationProcess instance = await ApplicationProcess.StartBuildAsync(
            program, [FootprintBenchmarkApp.Command, mode, database.ConnectionString], database);
        return ProcessUsageReader.Of([instance.Pid]).TotalSeconds;
    }

    private static async Task<double> MeasureFirstResponseAsync(
        string? program, string[] arguments, PostgresPrimaryStandbyPair database, CancellationToken stopped)
    {
        stopped.ThrowIfCancellationRequested();
        using HttpClient http = new();
        await using ApplicationProcess instance = await ApplicationProcess.StartBuildAsync(program, arguments, database);
        await http.GetStringAsync(new Uri(instance.FirstLine), stopped);
        return ProcessUsageReader.Of([instance.Pid]).TotalSeconds;
    }

    private static string NameOf(string? program) => program ?? "this build";

    private static string Format(double value) => value.ToString("F2", CultureInfo.InvariantCulture);

    private sealed record Row(string Title, Func<Task<double>> MeasureAsync);
}
