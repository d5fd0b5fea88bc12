using System.Globalization;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Formats the results as a text table, with one line per benchmark and measured system. The ratio is Coordinator's
/// throughput divided by that system's.
/// </summary>
internal static class TextReportFormatter
{
    private static readonly string[] Processes = ["silos", "PostgreSQL", "etcd", "ZooKeeper", "client"];

    public static string Head =>
        $"{"",-25}{"",8} {"",-10} {"",9} {"",25}  {"processor s / 10,000 operations",35} {"peak",6}\n"
        + $"{"row",-25}{"workers",8} {"on",-10} {"ops/s",9} {"p50 ms",8}{"p99 ms",8}{"p99.9 ms",9}  "
        + string.Concat(Processes.Select(name => $"{name,11}"))[..^0] + $" {"MiB",6} {"ratio",6}";

    public static string Of(BenchmarkCaseResult result)
    {
        List<string> lines = [];
        if (result.Coordinator is { } coordinator)
            lines.Add(Line(result, result.Host!, coordinator, null));
        if (result.Etcd is { } etcd)
            lines.Add(Line(result, "etcd", etcd, result.Ratio));
        foreach ((string name, ComparedSystemResult rival) in result.Rivals ?? new Dictionary<string, ComparedSystemResult>())
            lines.Add(Line(result, name, rival.Figures, rival.Ratio));
        if (result.Postgres is { } postgres)
            lines.Add(Line(result, "PostgreSQL", postgres, null));
        return string.Join('\n', lines);
    }

    public static string OfIdle(IEnumerable<(string System, string Processes, double Cores)> usage) => string.Join('\n', usage.GroupBy(
        one => one.System,
        (system, sets) => $"idle {system}, percent of a core: {string.Join(", ", sets.Select(set => $"{set.Processes} {100 * set.Cores:F1}"))}"));

    private static string Line(BenchmarkCaseResult result, string on, BenchmarkTargetResult figures, double? ratio) =>
        $"{result.Row.Name,-25}{result.Row.Workers,8} {on,-10} {figures.OpsPerSecond,9:F0} "
        + $"{figures.P50Ms,8:F2}{figures.P99Ms,8:F1}{figures.P999Ms,9:F1}  "
        + string.Concat(Processes.Select(name => $"{(figures.ProcessorSeconds.TryGetValue(name, out double seconds) ? seconds : null),11:F2}"))
        + $" {figures.PeakMebibytes,6:F0} {ratio,6:F2}"
        + (figures.Failed > 0 ? string.Create(CultureInfo.InvariantCulture, $"  ({figures.Failed} failed)") : "");
}
