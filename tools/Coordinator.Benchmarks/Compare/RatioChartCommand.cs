using System.Text.Json;

namespace Coordinator.Benchmarks.Compare;

/// <summary>Draws the chart of a report that <c>compare --json</c> has saved.</summary>
internal static class RatioChartCommand
{
    public static int Run(string[] words)
    {
        if (words is not [var report, var file])
        {
            Console.Error.WriteLine("compare chart requires a JSON file to read and an SVG file to write.");
            return 2;
        }

        try
        {
            File.WriteAllText(file, RatioChartRenderer.Draw(File.ReadAllText(report)) ?? throw new JsonException("It has no comparison with etcd."));
            return 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or JsonException or InvalidOperationException or KeyNotFoundException)
        {
            Console.Error.WriteLine($"Failed to draw the chart of {report}: {e.Message}");
            return 1;
        }
    }
}
