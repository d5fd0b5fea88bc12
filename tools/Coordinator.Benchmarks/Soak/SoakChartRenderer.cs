using System.Globalization;
using System.Text;

namespace Coordinator.Benchmarks.Soak;

/// <summary>Draws each quantity over time in its own panel, and shades the minutes with an open transaction.</summary>
internal static class SoakChartRenderer
{
    private const int Columns = 3;
    private const int Width = 280, Height = 110, Margin = 30;

    /// <param name="samples">The readings of each minute, always in the same order.</param>
    /// <returns>An SVG document.</returns>
    public static string Draw(IReadOnlyList<SoakMetricSample[]> samples, int opensAfter, int endsAfter)
    {
        int panels = samples[0].Length, rows = (panels + Columns - 1) / Columns;
        double minute = (double)Width / samples.Count;
        StringBuilder svg = new();
        svg.Append(CultureInfo.InvariantCulture, $"""
            <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {(Columns * (Width + Margin)) + Margin} {(rows * (Height + Margin)) + (2 * Margin)}"
              font-family="sans-serif" font-size="12">
            <rect width="100%" height="100%" fill="white"/>
            <text x="{Margin}" y="20">{samples.Count} minutes. Each axis starts at zero. A transaction is open in the shaded period.</text>

            """);
        for (int panel = 0; panel < panels; panel++)
        {
            SoakMetricSample[] series = [.. samples.Select(sample => sample[panel])];
            SoakMetricSample highest = series.MaxBy(reading => reading.Value)!;
            double scale = highest.Value > 0 ? Height / highest.Value : 0;
            IEnumerable<string> points = series.Select((reading, i) =>
                string.Create(CultureInfo.InvariantCulture, $"{(i + 0.5) * minute:F1},{Height - (reading.Value * scale):F1}"));
            svg.Append(CultureInfo.InvariantCulture, $"""
                <g transform="translate({Margin + (panel % Columns * (Width + Margin))} {(2 * Margin) + (panel / Columns * (Height + Margin))})">
                <text y="-6">{highest.Name} (at most {highest.Text})</text>
                <rect x="{opensAfter * minute:F1}" width="{(endsAfter - opensAfter) * minute:F1}" height="{Height}" fill="#fff1d6"/>
                <rect width="{Width}" height="{Height}" fill="none" stroke="#bbb"/>
                <polyline points="{string.Join(' ', points)}" fill="none" stroke="#1f6feb" stroke-width="1.5"/>
                </g>

                """);
        }
        return svg.Append("</svg>\n").ToString();
    }
}
