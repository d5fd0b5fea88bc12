namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// The median results of one benchmark. A baseline benchmark has only PostgreSQL results and no host.
/// </summary>
/// <param name="Ratio">
/// The median over all rounds of Coordinator's throughput divided by etcd's throughput in the same round.
/// </param>
internal sealed record BenchmarkCaseResult(
    BenchmarkCase Row, string? Host, BenchmarkTargetResult? Coordinator, BenchmarkTargetResult? Etcd, BenchmarkTargetResult? Postgres, double? Ratio)
{
    /// <summary>The results of the systems that <c>--rivals</c> selects, by name.</summary>
    public IReadOnlyDictionary<string, ComparedSystemResult>? Rivals { get; init; }

    /// <summary>The ratio to etcd in each round.</summary>
    public IReadOnlyList<double>? Ratios { get; private init; }

    public static BenchmarkCaseResult OfContenders(
        BenchmarkCase row, string host, IReadOnlyList<(BenchmarkTargetResult Coordinator, BenchmarkTargetResult Etcd)> rounds)
    {
        ComparedSystemResult etcd = ComparedSystemResult.Of(rounds);
        BenchmarkTargetResult coordinator = BenchmarkTargetResult.MedianOf([.. rounds.Select(round => round.Coordinator)]);
        return new(row, host, coordinator, etcd.Figures, null, etcd.Ratio) { Ratios = etcd.Ratios };
    }

    public static BenchmarkCaseResult OfPostgres(BenchmarkCase row, IReadOnlyList<BenchmarkTargetResult> rounds) =>
        new(row, null, null, null, BenchmarkTargetResult.MedianOf(rounds), null);
}

/// <summary>The median results of a system that Coordinator is compared with.</summary>
/// <param name="Ratios">Coordinator's throughput divided by this system's, in each round.</param>
internal sealed record ComparedSystemResult(BenchmarkTargetResult Figures, IReadOnlyList<double> Ratios)
{
    public double Ratio => BenchmarkTargetResult.Median(Ratios);

    public static ComparedSystemResult Of(IReadOnlyList<(BenchmarkTargetResult Coordinator, BenchmarkTargetResult Rival)> rounds) => new(
        BenchmarkTargetResult.MedianOf([.. rounds.Select(round => round.Rival)]),
        [.. rounds.Select(round => round.Coordinator.OpsPerSecond / round.Rival.OpsPerSecond)]);
}
