using System.Diagnostics;
using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>
/// Measures whether an instance with a CPU limit keeps a lock and its background work while it requests far more locks
/// than the cluster can grant in time. The rounds of two builds alternate.
/// </summary>
internal static class BurstBenchmark
{
    private const int Locks = 150_000;
    private const double Cores = 0.25;

    private static readonly NumberOption Rounds = NumberOption.Rounds with { Default = 2 };

    /// <summary>The time in which the work that follows a start ends.</summary>
    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(5);

    private static readonly TimeSpan MaxBurst = TimeSpan.FromMinutes(10);

    private static readonly Row[] Rows =
    [
        new("direct-primary", InstanceConnections.Direct, IsPrimary: true),
        new("direct-other", InstanceConnections.Direct, IsPrimary: false),
        new("through-primary", InstanceConnections.ThroughDatabase, IsPrimary: true),
        new("through-other", InstanceConnections.ThroughDatabase, IsPrimary: false),
    ];

    public static async Task<int> RunAsync(string[] args)
    {
        string[] names = [.. args.TakeWhile(word => !word.StartsWith('-'))], options = args[names.Length..];
        if (!BaselineOption.TryTake(ref options, out string? baseline) || Rounds.Parse("burst", options) is not { } rounds)
            return 2;
        if (names.FirstOrDefault(name => !Rows.Any(row => row.Matches(name))) is { } unknown)
        {
            Console.Error.WriteLine($"burst has no row '{unknown}'. The rows are {string.Join(", ", Rows.Select(row => row.Name))}.");
            return 2;
        }
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("burst requires Linux, because it uses cgroups.");
            return 2;
        }

        Row[] rows = [.. Rows.Where(row => names.Length == 0 || names.Any(row.Matches))];
        string?[] programs = baseline is null ? [null] : [null, baseline];
        return await StopSignals.RunAsync(stopped => RunAsync(rows, programs, rounds, stopped));
    }

    private static async Task RunAsync(Row[] rows, string?[] programs, int rounds, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        Console.WriteLine(FormattableString.Invariant($"One of two instances requests {Locks} locks with a wait of 10 s, on {Cores} cores."));
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
        try
        {
            foreach (Row row in rows)
            {
                Console.WriteLine(row.Name);
                List<Result>[] builds = await AlternatingRounds.MeasureAsync(programs, rounds, program => MeasureAsync(row, program, database, stopped));
                foreach ((string? program, List<Result> results) in programs.Zip(builds))
                    Print(program is null ? "This build" : "Baseline", results);
            }
        }
        catch (NotSupportedException e)
        {
            Console.WriteLine($"  not measured: {e.Message}");
        }
    }

    private static async Task<Result> MeasureAsync(Row row, string? program, PostgresPrimaryStandbyPair database, CancellationToken stopped)
    {
        string connectionString = await database.CreateDatabaseAsync("burst");
        Task<ApplicationProcess> StartAsync(bool bursts) => ApplicationProcess.StartBuildAsync(
            program, [ContainerBenchmarkApp.Command, connectionString, $"{row.Mode}", "0", bursts ? "work" : ""], database,
            ["env", "DOTNET_PROCESSOR_COUNT=1", .. ProcessIsolation.Launcher]);

        await ProcessIsolation.CheckAsync(stopped);
        await using ApplicationProcess primary = await StartAsync(bursts: row.IsPrimary);
        await using ApplicationProcess other = await StartAsync(bursts: !row.IsPrimary);
        ApplicationProcess instance = row.IsPrimary ? primary : other;
        await instance.RequestAsync("await-work");
        await instance.RequestAsync("hold");
        await Task.Delay(SettleTime, stopped);
        ApplicationProcess[] recording = program is null ? [primary, other] : [];
        await Task.WhenAll(recording.Select(one => one.RequestAsync("record")));

        using CgroupCpuLimiter limit = CgroupCpuLimiter.Apply(instance.Pid, Cores);
        long startedAt = Stopwatch.GetTimestamp();
        TimeSpan cpuBefore = ProcessUsageReader.Of([instance.Pid]);
        string response = await instance.RequestAsync($"burst {Locks}").WaitAsync(MaxBurst, stopped);
        TimeSpan duration = Stopwatch.GetElapsedTime(startedAt), cpu = ProcessUsageReader.Of([instance.Pid]) - cpuBefore;

        // A session that received no keep-alive at the end of the burst expires only afterward.
        await Task.Delay(SettleTime, stopped);
        if (instance.LostAt.IsCompleted)
            await PrintEventsAsync(recording);

        int[] counts = [.. response.Split(' ').Select(count => int.Parse(count, CultureInfo.InvariantCulture))];
        return new Result(!instance.LostAt.IsCompleted, counts[0], counts[1], duration, cpu);
    }

    private static async Task PrintEventsAsync(ApplicationProcess[] instances)
    {
        foreach ((ApplicationProcess instance, string role) in instances.Zip(["primary", "other"]))
        {
            foreach (string line in (await instance.RequestAsync("events")).Split(EventRecorder.Separator, StringSplitOptions.RemoveEmptyEntries))
                Console.WriteLine($"    {role,-8}{line}");
        }
    }

    private static void Print(string build, List<Result> results)
    {
        string Each(Func<Result, double> figure) => string.Join(' ', results.Select(result => figure(result).ToString("F0", CultureInfo.InvariantCulture)));

        Console.WriteLine($"  {build,-12}work kept in {results.Count(result => result.IsKept)} of {results.Count}, granted {Each(result => result.Granted)}, "
            + $"errors {Each(result => result.Errors)}, "
            + $"seconds {Each(result => result.Duration.TotalSeconds)}, CPU seconds {Each(result => result.Cpu.TotalSeconds)}");
    }

    /// <param name="IsPrimary">Whether the burst runs in the primary instance.</param>
    private sealed record Row(string Name, InstanceConnections Mode, bool IsPrimary)
    {
        public bool Matches(string prefix) => Name.StartsWith(prefix, StringComparison.Ordinal);
    }

    /// <param name="IsKept">Whether the instance kept its lock, leadership, partitions and job run.</param>
    /// <param name="Errors">The number of requests that failed for another reason than a timeout.</param>
    private sealed record Result(bool IsKept, int Granted, int Errors, TimeSpan Duration, TimeSpan Cpu);
}
