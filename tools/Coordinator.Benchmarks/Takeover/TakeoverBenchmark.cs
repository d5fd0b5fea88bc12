using System.Globalization;
using Coordinator.Benchmarks.Compare;
using Coordinator.Benchmarks.Locks;

namespace Coordinator.Benchmarks.Takeover;

/// <summary>
/// Measures how the failure of one application instance affects the locks of another. Every round starts two new
/// processes, so every takeover is the first one of its process.
/// </summary>
internal static class TakeoverBenchmark
{
    private static readonly NumberOption Rounds = NumberOption.Rounds with { Default = 3 };

    public static async Task<int> RunAsync(string[] args)
    {
        string[] names = [.. args.TakeWhile(word => !word.StartsWith('-'))];
        if (Rounds.Parse("takeover", args[names.Length..]) is not { } rounds)
            return 2;
        if (names.FirstOrDefault(name => !TakeoverScenario.All.Any(row => row.Matches(name))) is { } unknown)
        {
            Console.Error.WriteLine($"takeover has no row '{unknown}'. The rows are {string.Join(", ", TakeoverScenario.All.Select(row => row.Name))}.");
            return 2;
        }
        if (!OperatingSystem.IsLinux())
        {
            Console.Error.WriteLine("takeover requires Linux, because it uses signals, namespaces and cgroups.");
            return 2;
        }
        TakeoverScenario[] rows = [.. TakeoverScenario.All.Where(row => names.Length == 0 || names.Any(row.Matches))];
        return await StopSignals.RunAsync(stopped => RunAsync(rows, rounds, stopped));
    }

    private static async Task RunAsync(TakeoverScenario[] rows, int rounds, CancellationToken stopped)
    {
        Console.WriteLine(MachineDescription.Description);
        Console.WriteLine($"Two instances. Each time is the median of {rounds} rounds, followed by the time of each round.");
        await using PostgresPrimaryStandbyPair database = await PostgresPrimaryStandbyPair.StartAsync(stopped);
        foreach (TakeoverScenario row in rows)
        {
            Console.Write($"{row.Name,-14}{row.Description,-62}");
            try
            {
                List<TakeoverResult> results = [];
                for (int round = 0; round < rounds; round++)
                    results.Add(await row.RunAsync(database, (double)round / rounds, stopped));
                Console.WriteLine(Describe(results));
            }
            catch (NotSupportedException e)
            {
                Console.WriteLine($"not measured: {e.Message}");
            }
        }
    }

    private static string Describe(List<TakeoverResult> results)
    {
        double[] seconds = [.. results.Select(result => result.Time.TotalSeconds)];
        string times = $"{Format(BenchmarkTargetResult.Median(seconds))} s ({string.Join(' ', seconds.Select(Format))})";
        return results[0].IsKept is null
            ? $"lock free after {times}"
            : $"longest stall {times}, own lock kept in {results.Count(result => result.IsKept == true)} of {results.Count}";
    }

    private static string Format(double seconds) => seconds.ToString("F2", CultureInfo.InvariantCulture);
}
