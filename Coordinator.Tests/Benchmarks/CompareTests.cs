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
    public void A_round_that_one_system_failed_has_no_ratio()
    {
        CompareOptions options = CompareOptions.Parse(["--rows", "cas", "--hosts", "orleans"], out _)!;
        ComparisonRounds rounds = new();

        rounds.Add("orleans", options.Rows[0], 0, Rate(9000) with { OtherCores = 0.5 });
        rounds.Add(ComparisonRounds.Etcd, options.Rows[0], 1, Rate(100));
        rounds.Add("orleans", options.Rows[0], 1, Rate(200));

        Assert.Equal([2.0], Assert.Single(rounds.Results(options)).Ratios!);
        Assert.Equal(0.5, rounds.MaxOtherCores);
    }

    [Fact]
    public void The_chart_draws_a_win_and_a_loss_by_the_same_factor_with_the_same_length()
    {
        BenchmarkCaseResult loss = BenchmarkCaseResult.OfContenders(new BenchmarkCase("put-16k", 100), "orleans", [(Rate(100), Rate(300))]);
        BenchmarkCaseResult win = BenchmarkCaseResult.OfContenders(new BenchmarkCase("lock", 1), "orleans", [(Rate(300), Rate(50))]) with
        {
            Rivals = new Dictionary<string, ComparedSystemResult> { ["etcd-go"] = ComparedSystemResult.Of([(Rate(300), Rate(100))]) },
        };
        BenchmarkCaseResult postgres = BenchmarkCaseResult.OfPostgres(new BenchmarkCase("fenced-append", 1), [Rate(1)]);

        XElement svg = XElement.Parse(RatioChartRenderer.Draw(JsonReportFormatter.Of([loss, win, postgres]))!);

        XElement[] rows = [.. svg.Elements(svg.Name.Namespace + "g")];
        double Bar(int row, string attribute) => (double)rows[row].Element(svg.Name.Namespace + "rect")!.Attribute(attribute)!;
        Assert.Equal(["Lock and release, 1 worker3.00×", "Write 16 KiB, 100 workers0.33×"], rows.Select(row => row.Value));
        Assert.Equal(Bar(0, "width"), Bar(1, "width"), tolerance: 0.2);
        Assert.Equal(Bar(0, "x"), Bar(1, "x") + Bar(1, "width"), tolerance: 0.2);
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
