using System.Globalization;
using System.Text;

namespace Coordinator.Benchmarks.Compare;

/// <summary>
/// Draws latency versus throughput on logarithmic axes. Each benchmark that ran with several worker counts gets one SVG
/// file, with lines for each measured system. The p50 line is solid, the p99 line is dashed, and each point is labeled
/// with its worker count.
/// </summary>
internal static class LatencyPlotWriter
{
    private const double Width = 720, Height = 480, Left = 70, Right = 20, Top = 50, Bottom = 50;
    private static readonly Dictionary<string, string> Colours = new()
    {
        ["orleans"] = "#1f6feb",
        ["cluster"] = "#8250df",
        ["etcd"] = "#d1242f",
        ["PostgreSQL"] = "#1a7f37",
    };

    public static void Write(string folder, IEnumerable<BenchmarkCaseResult> results)
    {
        Directory.CreateDirectory(folder);
        foreach (IGrouping<string, BenchmarkCaseResult> row in results.GroupBy(result => result.Row.Name))
        {
            if (row.Select(result => result.Row.Workers).Distinct().Count() > 1)
                File.WriteAllText(Path.Combine(folder, row.Key + ".svg"), Draw(row.Key, [.. row]));
        }
    }

    public static string Draw(string name, IReadOnlyList<BenchmarkCaseResult> results)
    {
        Line[] lines = [.. LinesOf(results)];
        BenchmarkTargetResult[] all = [.. lines.SelectMany(line => line.Points).Select(point => point.Figures)];
        Axis across = new(all.Select(figures => figures.OpsPerSecond), Left, Width - Right);
        Axis up = new(all.SelectMany(figures => (double[])[figures.P50Ms, figures.P99Ms]), Height - Bottom, Top);
        StringBuilder svg = new();
        svg.Append(CultureInfo.InvariantCulture, $"""
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {Width} {Height}" font-family="sans-serif" font-size="12">
            <rect width="100%" height="100%" fill="white"/>
            <text x="{Left}" y="20" font-size="15">{name}: p50 (line) and p99 (dashed) in ms, over operations a second</text>

            """);
        foreach (double value in across.Ticks)
        {
            svg.Append(CultureInfo.InvariantCulture, $"""
                <path d="M{across.At(value):F1} {Top}V{Height - Bottom}" stroke="#ddd"/>
                <text x="{across.At(value):F1}" y="{Height - Bottom + 18}" text-anchor="middle">{value:#,0.###}</text>

                """);
        }
        foreach (double value in up.Ticks)
        {
            svg.Append(CultureInfo.InvariantCulture, $"""
                <path d="M{Left} {up.At(value):F1}H{Width - Right}" stroke="#ddd"/>
                <text x="{Left - 8}" y="{up.At(value) + 4:F1}" text-anchor="end">{value:#,0.###}</text>

                """);
        }
        for (int i = 0; i < lines.Length; i++)
            Append(svg, lines[i], i, across, up);
        return svg.Append("</svg>\n").ToString();
    }

    private static void Append(StringBuilder svg, Line line, int number, Axis across, Axis up)
    {
        string Path(Func<BenchmarkTargetResult, double> latency) => "M" + string.Join('L', line.Points.Select(point => string.Create(
            CultureInfo.InvariantCulture, $"{across.At(point.Figures.OpsPerSecond):F1} {up.At(latency(point.Figures)):F1}")));
        string colour = Colours[line.Name];
        svg.Append(CultureInfo.InvariantCulture, $"""
            <path d="{Path(figures => figures.P50Ms)}" fill="none" stroke="{colour}" stroke-width="2"/>
            <path d="{Path(figures => figures.P99Ms)}" fill="none" stroke="{colour}" stroke-dasharray="5 4"/>
            <text x="{Left + 90 * number}" y="40" fill="{colour}" font-weight="bold">{line.Name}</text>

            """);
        foreach ((int workers, BenchmarkTargetResult figures) in line.Points)
        {
            (double x, double y) = (across.At(figures.OpsPerSecond), up.At(figures.P50Ms));
            svg.Append(CultureInfo.InvariantCulture, $"""
                <circle cx="{x:F1}" cy="{y:F1}" r="3" fill="{colour}"/><text x="{x + 5:F1}" y="{y - 5:F1}" fill="{colour}">{workers}</text>

                """);
        }
    }

    /// <summary>
    /// Returns one plot line per measured system. etcd is measured once alongside each Coordinator host type, but only
    /// the first of those measurements is plotted.
    /// </summary>
    private static IEnumerable<Line> LinesOf(IReadOnlyList<BenchmarkCaseResult> results)
    {
        foreach (IGrouping<string?, BenchmarkCaseResult> host in results.GroupBy(result => result.Host))
            yield return new Line(host.Key ?? "PostgreSQL", Points(host, result => result.Coordinator ?? result.Postgres));
        if (results[0].Host is { } first)
            yield return new Line("etcd", Points(results.Where(result => result.Host == first), result => result.Etcd));
    }

    private static (int, BenchmarkTargetResult)[] Points(IEnumerable<BenchmarkCaseResult> results, Func<BenchmarkCaseResult, BenchmarkTargetResult?> figures) =>
        [.. results.OrderBy(result => result.Row.Workers).Select(result => (result.Row.Workers, figures(result)!))];

    private sealed record Line(string Name, (int Workers, BenchmarkTargetResult Figures)[] Points);

    /// <summary>A logarithmic axis that extends slightly beyond the lowest and highest values.</summary>
    private sealed class Axis
    {
        private static readonly double[] Steps = [1, 2, 5];
        private readonly double _from, _to, _low, _high;

        public Axis(IEnumerable<double> values, double from, double to)
        {
            double[] all = [.. values];
            (_from, _to) = (from, to);
            (_low, _high) = (Math.Log10(all.Min() / 1.5), Math.Log10(all.Max() * 1.5));
        }

        public IEnumerable<double> Ticks => Enumerable.Range((int)Math.Floor(_low), (int)(_high - _low) + 2)
            .SelectMany(power => Steps.Select(step => step * Math.Pow(10, power)))
            .Where(value => Math.Log10(value) >= _low && Math.Log10(value) <= _high);

        public double At(double value) => _from + (_to - _from) * (Math.Log10(value) - _low) / (_high - _low);
    }
}
