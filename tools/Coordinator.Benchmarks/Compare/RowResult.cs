namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// The median results of one benchmark. A baseline benchmark has only PostgreSQL results and no host.
/// </summary>
/// <param name="Ratio">
/// The median over all rounds of Coordinator's throughput divided by etcd's throughput in the same round.
/// </param>
internal sealed record RowResult(Row Row, string? Host, Figures? Coordinator, Figures? Etcd, Figures? Postgres, double? Ratio)
{
    public static RowResult OfContenders(Row row, string host, IReadOnlyList<(Figures Coordinator, Figures Etcd)> rounds) => new(
        row, host, Figures.MedianOf([.. rounds.Select(round => round.Coordinator)]), Figures.MedianOf([.. rounds.Select(round => round.Etcd)]),
        null, Figures.Median(rounds.Select(round => round.Coordinator.OpsPerSecond / round.Etcd.OpsPerSecond)));

    public static RowResult OfPostgres(Row row, IReadOnlyList<Figures> rounds) =>
        new(row, null, null, null, Figures.MedianOf(rounds), null);
}
