using System.Globalization;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Formats the results as a text table, with one line per benchmark and measured system. The ratio is Coordinator's
/// throughput divided by that system's.
/// </summary>
internal static class TextReportFormatter
{
    private const double MaxOtherCores = 0.05;

    private static readonly string[] Processes = ["silos", "PostgreSQL", "etcd", "ZooKeeper", "client"];

    public static string Head =>
        $"{"",-25}{"",8} {"",-10} {"",9} {"",25}  {"processor s / 10,000 operations",35} {"peak",26} {"other",6}\n"
        + $"{"row",-25}{"workers",8} {"on",-10} {"ops/s",9} {"p50 ms",8}{"p99 ms",8}{"p99.9 ms",9}  "
        + string.Concat(Processes.Select(name => $"{name,11}"))[..^0] + $" {"MiB",6} {"CPU %",6} {"ratio",6}";

    public static string Of(BenchmarkCaseResult result)
    {
        List<string> lines = [];
        if (result.Coordinator is { } coordinator)
            lines.Add(Line(result, result.Host!, coordinator, null));
        if (result.Etcd is { } etcd)
            lines.Add(Line(result, "etcd", etcd, result.Ratios));
        foreach ((string name, ComparedSystemResult rival) in result.Rivals ?? new Dictionary<string, ComparedSystemResult>())
            lines.Add(Line(result, name, rival.Figures, rival.Ratios));
        if (result.Postgres is { } postgres)
            lines.Add(Line(result, "PostgreSQL", postgres, null));
        return string.Join('\n', lines);
    }

    /// <summary>States whether the measured system had the machine to itself.</summary>
    public static string OfOtherProcesses(double maxCores) =>
        $"Other processes used at most {100 * maxCores:F1}% of a core during a measurement"
        + (maxCores <= MaxOtherCores ? "." : ". Rows with a high value in the column \"other CPU %\" are unreliable.");

    private static string Line(BenchmarkCaseResult result, string on, BenchmarkTargetResult figures, IReadOnlyList<double>? ratios) =>
        $"{result.Row.Name,-25}{result.Row.Workers,8} {on,-10} {figures.OpsPerSecond,9:F0} "
        + $"{figures.P50Ms,8:F2}{figures.P99Ms,8:F1}{figures.P999Ms,9:F1}  "
        + string.Concat(Processes.Select(name => $"{(figures.ProcessorSeconds.TryGetValue(name, out double seconds) ? seconds : null),11:F2}"))
        + $" {figures.PeakMebibytes,6:F0} {100 * figures.OtherCores,6:F1}"
        + (ratios is null ? "" : $" {BenchmarkTargetResult.Median(ratios),6:F2}  (rounds: {string.Join(' ', ratios.Select(ratio => $"{ratio:F2}"))})")
        + (figures.Failed > 0 ? string.Create(CultureInfo.InvariantCulture, $"  ({figures.Failed} failed)") : "");
}
