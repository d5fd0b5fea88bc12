namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// The median results of one benchmark. A baseline benchmark has only PostgreSQL results and no host.
/// </summary>
/// <param name="Ratio">
/// The median over all rounds of Coordinator's throughput divided by etcd's throughput in the same round.
/// </param>
internal sealed record RowResult(Row Row, string? Host, Figures? Coordinator, Figures? Etcd, Figures? Postgres, double? Ratio)
{
    /// <summary>The results of the systems that <c>--rivals</c> selects, by name.</summary>
    public IReadOnlyDictionary<string, RivalResult>? Rivals { get; init; }

    public static RowResult OfContenders(Row row, string host, IReadOnlyList<(Figures Coordinator, Figures Etcd)> rounds)
    {
        RivalResult etcd = RivalResult.Of(rounds);
        return new(row, host, Figures.MedianOf([.. rounds.Select(round => round.Coordinator)]), etcd.Figures, null, etcd.Ratio);
    }

    public static RowResult OfPostgres(Row row, IReadOnlyList<Figures> rounds) =>
        new(row, null, null, null, Figures.MedianOf(rounds), null);
}

/// <summary>The median results of a system that Coordinator is compared with.</summary>
/// <param name="Ratio">The median of Coordinator's throughput divided by this system's in the same round.</param>
internal sealed record RivalResult(Figures Figures, double Ratio)
{
    public static RivalResult Of(IReadOnlyList<(Figures Coordinator, Figures Rival)> rounds) => new(
        Figures.MedianOf([.. rounds.Select(round => round.Rival)]),
        Figures.Median(rounds.Select(round => round.Coordinator.OpsPerSecond / round.Rival.OpsPerSecond)));
}
