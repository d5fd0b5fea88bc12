using System.Diagnostics.Metrics;
using System.Text.RegularExpressions;
using Coordinator.Silo.Telemetry;
using Coordinator.Tests.Architecture;

namespace Coordinator.Tests.Telemetry;

/// <summary>docs/metrics.md lists each instrument that there is, with its unit and its name in Prometheus; and nobody looks for others.</summary>
public sealed partial class MetricsPageTests
{
    [Fact]
    public void The_page_lists_all_instruments_and_no_other()
    {
        string[] instruments = [.. Instruments.OfCoordinator()
            .Select(instrument => $"{instrument.Name} {UnitOf(instrument)} {PrometheusNames.Of(instrument)}")];
        Assert.InRange(instruments.Length, 25, 1000);
        Assert.Equal(instruments, Row().Matches(Read("docs/metrics.md"))
            .Select(row => $"{row.Groups[1].Value} {row.Groups[2].Value} {row.Groups[3].Value}").Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("deploy/prometheus/alerts.yml", 15)]
    [InlineData("deploy/grafana/coordinator.json", 25)]
    public void What_is_shipped_for_others_asks_for_metrics_that_there_are(string file, int atLeast)
    {
        IReadOnlySet<string> series = Instruments.PrometheusSeries();
        // Labels have no unit and no more than two words.
        string[] asked = [.. Asked().Matches(Read(file)).Select(match => match.Value).Distinct().Where(name => !IsLabel(name))];
        Assert.InRange(asked.Length, atLeast, 1000);
        Assert.Empty(asked.Except(series));
    }

    [Fact]
    public void Each_alert_has_a_paragraph_on_what_to_do_and_each_paragraph_an_alert()
    {
        IEnumerable<string> alerts = Alert().Matches(Read("deploy/prometheus/alerts.yml")).Select(match => match.Groups[1].Value);
        Assert.NotEmpty(alerts);
        Assert.Equal(alerts, Heading().Matches(Read("docs/alerts.md")).Select(match => match.Groups[1].Value));
    }

    private static bool IsLabel(string name) =>
        name is "coordinator_group" or "coordinator_peer" or "coordinator_folder" or "coordinator_operation" or "coordinator_kind";

    private static string UnitOf(Instrument instrument) => instrument.Unit! switch
    {
        ['{', .. var one, '}'] => one switch
        {
            // Of a 1 that says yes.
            "peer" or "leader" or "group" or "database" or "term" => one,
            "entry" => "entries",
            "loss" => "losses",
            _ => one + "s",
        },
        var unit => unit,
    };

    private static string Read(string file) => File.ReadAllText(Path.Combine(RepositoryRoot.Path, file));

    [GeneratedRegex(@"^\| `(coordinator\.[a-z._]+)` \| (\w+) \| `(\w+)` \|", RegexOptions.Multiline)]
    private static partial Regex Row();

    [GeneratedRegex(@"\b(coordinator|dotnet|http_server)_[a-z_]+\b")]
    private static partial Regex Asked();

    [GeneratedRegex(@"- alert: (\w+)")]
    private static partial Regex Alert();

    [GeneratedRegex(@"^## (\w+)$", RegexOptions.Multiline)]
    private static partial Regex Heading();
}
