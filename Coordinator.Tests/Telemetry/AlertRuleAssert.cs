using System.Diagnostics;
using System.Text.Json;
using System.Text.RegularExpressions;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Telemetry;

/// <summary>Evaluates the shipped alert rules with promtool.</summary>
internal static partial class AlertRuleAssert
{
    private const int Minutes = 8;

    public static string Folder { get; } = Path.Combine(RepositoryRoot.Path, "deploy", "prometheus");

    /// <summary>Asserts which alerts fire if the servers keep reporting the recorded metrics.</summary>
    /// <param name="scrapes">The metrics page of each server, or null for a server that did not respond.</param>
    /// <param name="alerts">Each alert's severity and name, followed by the database that it names, if any.</param>
    public static async Task FiringAsync(IReadOnlyList<string?> scrapes, params string[] alerts)
    {
        var test = new
        {
            interval = "1m",
            input_series = scrapes.SelectMany(SeriesOf).Select(one => new { series = one.Series, values = $"{one.Value}+0x{Minutes}" }),
            promql_expr_test = new[]
            {
                new
                {
                    expr = """group by (severity, alertname, coordinator_database) (ALERTS{alertstate="firing"})""",
                    eval_time = $"{Minutes}m",
                    exp_samples = alerts.Select(alert => new { labels = LabelsOf(alert.Split(' ')), value = 1 }),
                },
            },
        };

        // JSON is valid YAML.
        string file = Path.GetTempFileName();
        try
        {
            string[] rules = [Path.Combine(Folder, "alerts.yml")];
            await File.WriteAllTextAsync(file, JsonSerializer.Serialize(new { rule_files = rules, tests = new[] { test } }));
            await PassesAsync(file);
        }
        finally
        {
            File.Delete(file);
        }
    }

    /// <summary>Asserts that a file of rule tests passes.</summary>
    public static async Task PassesAsync(string file)
    {
        ProcessStartInfo start = new("promtool", ["test", "rules", file]) { RedirectStandardOutput = true, RedirectStandardError = true };
        using Process promtool = Process.Start(start)!;
        string[] output = await Task.WhenAll(promtool.StandardOutput.ReadToEndAsync(), promtool.StandardError.ReadToEndAsync());
        await promtool.WaitForExitAsync();
        Assert.True(promtool.ExitCode == 0, string.Concat(output));
    }

    private static string LabelsOf(string[] alert) =>
        $$"""{severity="{{alert[0]}}",alertname="{{alert[1]}}"{{(alert is [_, _, var database] ? $",coordinator_database=\"{database}\"" : "")}}}""";

    private static IEnumerable<(string Series, string Value)> SeriesOf(string? scrape, int server)
    {
        string target = $"job=\"coordinator\",instance=\"server{server}\"";
        yield return ($"up{{{target}}}", scrape is null ? "0" : "1");
        foreach (Match sample in Sample().Matches(scrape ?? ""))
            yield return ($"{sample.Groups["name"].Value}{{{target},{sample.Groups["labels"].Value}}}", sample.Groups["value"].Value);
    }

    [GeneratedRegex(@"^(?<name>coordinator_\w+)(\{(?<labels>.*)\})? (?<value>\S+)$", RegexOptions.Multiline)]
    private static partial Regex Sample();
}
