using System.Text.Json;
using System.Xml.Linq;
using Coordinator.Benchmarks.Compare;

namespace Coordinator.Tests.Benchmarks;

/// <summary>Tests the argument parsing and reports of the benchmark that compares Coordinator with etcd.</summary>
public sealed class CompareTests
{
    [Fact]
    public void Selecting_a_benchmark_by_name_runs_it_with_all_of_its_worker_counts()
    {
        CompareOptions? options = CompareOptions.Parse(["--rows", "lock,cas", "--seconds", "2", "--hosts", "cluster"], out _);

        Assert.Equal([("lock", 1), ("lock", 100), ("lock", 500), ("cas", 100)], options!.Rows.Select(row => (row.Name, row.Workers)));
        Assert.Equal((TimeSpan.FromSeconds(2), 3), (options.Duration, options.Rounds));
        Assert.Equal(["cluster"], options.Hosts);
    }

    [Theory]
    [InlineData("unknown value locks. Valid values are lock, ", "--rows", "locks")]
    [InlineData("0 is not a number from 1 to 600", "--seconds", "0")]
    [InlineData("Unknown option --fast", "--fast", "yes")]
    [InlineData("--json requires a value", "--json")]
    public void Invalid_arguments_are_named_in_the_error(string problem, params string[] words)
    {
        Assert.Null(CompareOptions.Parse(words, out string said));
        Assert.Contains(problem, said, StringComparison.Ordinal);
    }

    [Fact]
    public void The_reported_throughput_ratio_is_the_median_of_the_ratios_of_all_rounds()
    {
        // Background load slowed both systems in the second round.
        BenchmarkCaseResult result = BenchmarkCaseResult.OfContenders(
            new BenchmarkCase("lock", 100), "orleans", [(Rate(2000), Rate(1000)), (Rate(300), Rate(150)), (Rate(1900), Rate(1000))]);

        using JsonDocument json = JsonDocument.Parse(JsonReportFormatter.Of([result]));
        JsonElement row = json.RootElement[0];
        Assert.Equal(("lock", 100, "orleans"),
            (row.GetProperty("row").GetString(), row.GetProperty("workers").GetInt32(), row.GetProperty("host").GetString()));
        Assert.Equal(1900, row.GetProperty("coordinator").GetProperty("opsPerSecond").GetDouble());
        Assert.Equal(1000, row.GetProperty("etcd").GetProperty("opsPerSecond").GetDouble());
        Assert.Equal(2, row.GetProperty("ratio").GetDouble());
    }

    [Fact]
    public void A_plot_has_two_lines_for_each_compared_system()
    {
        BenchmarkCaseResult few = BenchmarkCaseResult.OfContenders(new BenchmarkCase("lock", 1), "orleans", [(Rate(20), Rate(10))]);
        BenchmarkCaseResult many = BenchmarkCaseResult.OfContenders(new BenchmarkCase("lock", 100), "orleans", [(Rate(2000), Rate(1000))]);

        XElement svg = XElement.Parse(LatencyPlotWriter.Draw("lock", [few, many]));
        Assert.Equal(4, svg.Elements().Count(element => element.Attribute("fill")?.Value == "none"));
    }

    private static BenchmarkTargetResult Rate(double opsPerSecond) => new()
    {
        OpsPerSecond = opsPerSecond,
        P50Ms = 1,
        P99Ms = 2,
        P999Ms = 3,
        Failed = 0,
        ProcessorSeconds = new Dictionary<string, double> { ["client"] = 1 },
        PeakMebibytes = 1,
    };
}
