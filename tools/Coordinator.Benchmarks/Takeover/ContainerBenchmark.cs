using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;
using Coordinator.InApplication;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>
/// Measures takeovers of a cluster that has aged, among instances with a CPU limit, in both connection modes. The
/// rounds of two builds alternate.
/// </summary>
internal static class ContainerBenchmark
{
    private static readonly NumberOption Rounds = NumberOption.Rounds with { Default = 5 };

    public static async Task<int> RunAsync(string[] args)
    {
        string[] names = [.. args.TakeWhile(word => !word.StartsWith('-'))], options = args[names.Length..];
        if (!BaselineOption.TryTake(ref options, out string? baseline) || Rounds.Parse("containers", options) is not { } rounds)
            return 2;
        (string Name, ContainerScenario Scenario, InstanceConnections Mode)[] all =
        [
            .. from scenario in ContainerScenario.All
               from mode in (InstanceConnections[])[InstanceConnections.Direct, InstanceConnections.ThroughDatabase]
               select ($"{scenario.Name}-{(mode == InstanceConnections.Direct ? "direct" : "through")}", scenario, mode),
        ];
        if (names.FirstOrDefault(name => !all.Any(row => row.Name.StartsWith(name, StringComparison.Ordinal))) is { } unknown)
        {
            Console.Error.WriteLine($"containers has no row '{unknown}'. The rows are {string.Join(", ", all.Select(row => row.Name))}.");
            return 2;
        }
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("containers requires Linux, because it uses signals, namespaces and cgroups.");
            return 2;
        }
        return await StopSignals.RunAsync(async stopped =>
        {
            Console.WriteLine(MachineDescription.Description);
            Console.WriteLine($"Each time is the median of {rounds} rounds, followed by each round.");
            await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
            foreach (var row in all.Where(row => names.Length == 0 || names.Any(name => row.Name.StartsWith(name, StringComparison.Ordinal))))
            {
                Console.WriteLine(string.Create(CultureInfo.InvariantCulture, $"{row.Name}: {row.Scenario.Description}; {row.Scenario.Cores} cores"));
                await using ContainerCluster own = new(row.Scenario, row.Mode, database, program: null);
                await using ContainerCluster? other = baseline is null ? null : new(row.Scenario, row.Mode, database, baseline);
                await MeasureAsync(other is null ? [own] : [own, other], rounds, stopped);
            }
        });
    }

    private static async Task MeasureAsync(ContainerCluster[] builds, int rounds, CancellationToken stopped)
    {
        try
        {
            List<ContainerResult>[] results = await AlternatingRounds.MeasureAsync(builds, rounds, cluster => cluster.RunRoundAsync(stopped));
            Print("This build", results[0]);
            if (results is [_, var baseline])
                Print("Baseline", baseline);
        }
        catch (NotSupportedException e)
        {
            Console.WriteLine($"  not measured: {e.Message}");
        }
    }

    private static void Print(string build, List<ContainerResult> results)
    {
        double[] freed = [.. results.Select(result => result.FreedAfter).OfType<double>()];
        Console.WriteLine($"  {build,-12}longest stall {Format([.. results.Select(result => result.Stall)])}, "
            + $"work kept in {results.Count(result => result.IsKept)} of {results.Count}, "
            + $"takeovers {string.Join(' ', results.Select(result => result.Takeovers))}"
            + (freed.Length == 0 ? "" : $", lost machine's lock free after {Format(freed)}"));
    }

    private static string Format(double[] rounds) => $"{Format(BenchmarkTargetResult.Median(rounds))} s ({string.Join(' ', rounds.Select(Format))})";

    private static string Format(double seconds) => seconds.ToString("F1", CultureInfo.InvariantCulture);
}
