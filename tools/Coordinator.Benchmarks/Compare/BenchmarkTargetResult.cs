namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// The results of one benchmark for one measured system, either from one round or as the medians of all rounds.
/// </summary>
internal sealed record BenchmarkTargetResult
{
    public required double OpsPerSecond { get; init; }

    public required double P50Ms { get; init; }

    public required double P99Ms { get; init; }

    public required double P999Ms { get; init; }

    /// <summary>The number of failed operations, which are excluded from the other results.</summary>
    public required double Failed { get; init; }

    /// <summary>The CPU seconds per 10,000 operations, by process type.</summary>
    public required IReadOnlyDictionary<string, double> ProcessorSeconds { get; init; }

    /// <summary>The peak memory use of all server processes combined.</summary>
    public required double PeakMebibytes { get; init; }

    /// <summary>The cores that all other processes used. For several rounds, the value is the maximum.</summary>
    public double OtherCores { get; init; }

    public static BenchmarkTargetResult MedianOf(IReadOnlyCollection<BenchmarkTargetResult> rounds) => new()
    {
        OpsPerSecond = Median(rounds.Select(round => round.OpsPerSecond)),
        P50Ms = Median(rounds.Select(round => round.P50Ms)),
        P99Ms = Median(rounds.Select(round => round.P99Ms)),
        P999Ms = Median(rounds.Select(round => round.P999Ms)),
        Failed = rounds.Sum(round => round.Failed),
        ProcessorSeconds = rounds.First().ProcessorSeconds.Keys.ToDictionary(
            name => name, name => Median(rounds.Select(round => round.ProcessorSeconds[name]))),
        PeakMebibytes = rounds.Max(round => round.PeakMebibytes),
        OtherCores = rounds.Max(round => round.OtherCores),
    };

    public static double Median(IEnumerable<double> values)
    {
        double[] sorted = [.. values.Order()];
        return sorted.Length % 2 == 1
            ? sorted[sorted.Length / 2]
            : (sorted[sorted.Length / 2 - 1] + sorted[sorted.Length / 2]) / 2;
    }
}
