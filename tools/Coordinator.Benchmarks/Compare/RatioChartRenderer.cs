using System.Globalization;
using System.Text.Json;
using System.Xml.Linq;
using Coordinator.Benchmarks.Rivals;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Draws the throughput ratios to etcd in a JSON report as an SVG bar chart.</summary>
/// <remarks>
/// The scale is logarithmic, so that a win and a loss by the same factor have the same length. The chart has its own
/// background, and therefore looks the same on light and dark pages.
/// </remarks>
internal static class RatioChartRenderer
{
    private const int Width = 820, LabelWidth = 320, ValueWidth = 56, Top = 92, RowHeight = 24, BarHeight = 16, Bottom = 36;
    private const string Ink = "#1f2328", Muted = "#59636e", Grid = "#d1d9e0", CoordinatorColor = "#0969da", EtcdColor = "#bc4c00";

    private static readonly XNamespace Svg = "http://www.w3.org/2000/svg";

    /// <summary>Draws the rows of the report's first host. A row uses etcd's Go client if that was measured.</summary>
    /// <returns>The chart, or null if the report has no comparison with etcd.</returns>
    public static string? Draw(string report)
    {
        (string Title, double Ratio)[] bars = [.. ReadBars(report).OrderByDescending(bar => bar.Ratio)];
        if (bars.Length == 0)
            return null;

        int lowest = Math.Min(-1, (int)Math.Floor(Math.Log2(bars[^1].Ratio))), highest = Math.Max(1, (int)Math.Ceiling(Math.Log2(bars[0].Ratio)));
        double doubling = (double)(Width - LabelWidth - (2 * ValueWidth)) / (highest - lowest);
        double X(double ratio) => Math.Round(LabelWidth + ValueWidth + ((Math.Log2(ratio) - lowest) * doubling), 1);
        int end = Top + (bars.Length * RowHeight);

        XElement chart = Frame(end + Bottom);
        chart.Add(Text(X(1) - 8, Top - 12, "← etcd is faster", EtcdColor, "end"));
        chart.Add(Text(X(1) + 8, Top - 12, "Coordinator is faster →", CoordinatorColor, "start"));
        for (int power = lowest; power <= highest; power++)
        {
            double tick = Math.Pow(2, power);
            chart.Add(Box(X(tick) - 0.5, Top - 4, 1, end - Top + 8, power == 0 ? Ink : Grid));
            chart.Add(Text(X(tick), end + 20, string.Create(CultureInfo.InvariantCulture, $"{tick}×"), Muted, "middle"));
        }

        for (int i = 0; i < bars.Length; i++)
            chart.Add(Bar(bars[i].Title, bars[i].Ratio, X(1), X(bars[i].Ratio), Top + (i * RowHeight)));
        return $"{chart}\n";
    }

    private static List<(string Title, double Ratio)> ReadBars(string report)
    {
        using JsonDocument json = JsonDocument.Parse(report);
        JsonElement[] compared = [.. json.RootElement.EnumerateArray().Where(row => row.TryGetProperty("ratio", out _))];
        List<(string, double)> bars = [];
        foreach (JsonElement row in compared.Where(row => row.GetProperty("host").ValueEquals(compared[0].GetProperty("host").GetString())))
        {
            JsonElement etcd = row;
            if (row.TryGetProperty("rivals", out JsonElement rivals) && rivals.TryGetProperty(ComparedSystemNames.EtcdGo, out JsonElement goClient))
                etcd = goClient;
            BenchmarkCase measured = new(row.GetProperty("row").GetString()!, row.GetProperty("workers").GetInt32());
            bars.Add((measured.Title, etcd.GetProperty("ratio").GetDouble()));
        }

        return bars;
    }

    private static XElement Frame(int height)
    {
        const string Title = "Coordinator's throughput divided by etcd's";
        XElement background = Box(0.5, 0.5, Width - 1, height - 1, "#ffffff"), heading = Text(20, 30, Title, Ink, "start");
        background.Add(new XAttribute("rx", 6), new XAttribute("stroke", Grid));
        heading.Add(new XAttribute("font-size", 17), new XAttribute("font-weight", "bold"));
        return new XElement(
            Svg + "svg", new XAttribute("width", Width), new XAttribute("height", height), new XAttribute("viewBox", $"0 0 {Width} {height}"),
            new XAttribute("role", "img"), new XAttribute("font-family", "Segoe UI, Helvetica, Arial, sans-serif"), new XAttribute("font-size", 13),
            new XElement(Svg + "title", Title), background, heading,
            Text(20, 50, "Three servers of each system on one machine, with fsync. The scale is logarithmic.", Muted, "start"));
    }

    private static XElement Bar(string title, double ratio, double start, double end, int top)
    {
        bool isFaster = ratio >= 1;
        string color = isFaster ? CoordinatorColor : EtcdColor;
        double baseline = top + 16.5;
        string value = string.Create(CultureInfo.InvariantCulture, $"{ratio:F2}×");
        return new XElement(
            Svg + "g", Text(20, baseline, title, Ink, "start"),
            Box(Math.Min(start, end), top + ((RowHeight - BarHeight) / 2.0), Math.Round(Math.Abs(end - start), 1), BarHeight, color),
            isFaster ? Text(end + 6, baseline, value, Ink, "start") : Text(end - 6, baseline, value, Ink, "end"));
    }

    private static XElement Box(double x, double y, double width, double height, string color) => new(
        Svg + "rect", new XAttribute("x", x), new XAttribute("y", y), new XAttribute("width", width), new XAttribute("height", height),
        new XAttribute("fill", color));

    private static XElement Text(double x, double y, string text, string color, string anchor) =>
        new(Svg + "text", new XAttribute("x", x), new XAttribute("y", y), new XAttribute("fill", color), new XAttribute("text-anchor", anchor), text);
}
