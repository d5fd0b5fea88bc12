namespace Coordinator.Benchmarks.Compare;

/// <summary>A row's medians. What has no rival is PostgreSQL's alone, and of no host.</summary>
/// <param name="Ratio">Median of the rounds' ratios, of Coordinator's rate to etcd's in the same round.</param>
internal sealed record RowResult(Row Row, string? Host, Figures? Coordinator, Figures? Etcd, Figures? Postgres, double? Ratio)
{
    public static RowResult OfRivals(Row row, string host, IReadOnlyList<(Figures Coordinator, Figures Etcd)> rounds) => new(
        row, host, Figures.MedianOf([.. rounds.Select(round => round.Coordinator)]), Figures.MedianOf([.. rounds.Select(round => round.Etcd)]),
        null, Figures.Median(rounds.Select(round => round.Coordinator.OpsPerSecond / round.Etcd.OpsPerSecond)));

    public static RowResult OfPostgres(Row row, IReadOnlyList<Figures> rounds) =>
        new(row, null, null, null, Figures.MedianOf(rounds), null);
}
