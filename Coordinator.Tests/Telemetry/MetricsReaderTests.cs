using System.Diagnostics.Metrics;
using System.Net;
using Coordinator.Silo.Telemetry;
using Coordinator.Tests.Silo;

namespace Coordinator.Tests.Telemetry;

/// <summary>Alone: of several web hosts in a process only the latest one's requests are told.</summary>
[Collection(Name)]
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class MetricsReaderTests : IDisposable
{
    private const string Name = "The metrics of the process";

    private readonly Meter _meter = new($"test {Guid.NewGuid()}");

    public void Dispose() => _meter.Dispose();

    [Fact]
    public void It_measures_from_the_first_look_until_it_ends_and_not_before()
    {
        Histogram<double> durations = _meter.CreateHistogram<double>("a.request.duration", "s");
        Assert.False(durations.Enabled);
        using (MetricsReader reader = Read())
            Assert.True(durations.Enabled);
        Assert.False(durations.Enabled);
    }

    [Fact]
    public void Histograms_have_the_bounds_that_their_instruments_advise_and_count_what_is_at_a_bound_below_it()
    {
        Histogram<double> durations = _meter.CreateHistogram(
            "a.request.duration", "s", "How long.", null, new InstrumentAdvice<double> { HistogramBucketBoundaries = [0.5, 1] });
        using MetricsReader reader = Read();
        foreach (double value in (double[])[0.25, 0.5, 0.75, 3])
            durations.Record(value, new KeyValuePair<string, object?>("coordinator.operation", "Get"));
        Assert.Equal(
            """
            # HELP a_request_duration_seconds How long.
            # TYPE a_request_duration_seconds histogram
            a_request_duration_seconds_bucket{coordinator_operation="Get",le="0.5"} 2
            a_request_duration_seconds_bucket{coordinator_operation="Get",le="1"} 3
            a_request_duration_seconds_bucket{coordinator_operation="Get",le="+Inf"} 4
            a_request_duration_seconds_sum{coordinator_operation="Get"} 4.5
            a_request_duration_seconds_count{coordinator_operation="Get"} 4

            """, reader.Read());
    }

    [Fact]
    public void Counters_add_up_by_tags_and_what_a_gauge_no_longer_tells_is_gone()
    {
        Counter<long> losses = _meter.CreateCounter<long>("b.losses", "{loss}");
        List<Measurement<long>> peers = [new(1, new KeyValuePair<string, object?>("peer", 1)), new(0, new KeyValuePair<string, object?>("peer", 2))];
        _meter.CreateObservableGauge("a.peer.leader", () => peers, "{leader}", "Says \\ \"yes\"\nor no.");
        using MetricsReader reader = Read();
        losses.Add(2);
        losses.Add(1);
        losses.Add(5, new KeyValuePair<string, object?>("of", "a\"b\\c\n"));
        Assert.Equal(
            """
            # HELP a_peer_leader Says \\ "yes"\nor no.
            # TYPE a_peer_leader gauge
            a_peer_leader{peer="1"} 1
            a_peer_leader{peer="2"} 0
            # HELP b_losses_total 
            # TYPE b_losses_total counter
            b_losses_total 3
            b_losses_total{of="a\"b\\c\n"} 5

            """, reader.Read());
        peers.RemoveAt(0);
        Assert.DoesNotContain("peer=\"1\"", reader.Read(), StringComparison.Ordinal);
    }

    [Fact]
    public void However_many_values_a_tag_has_the_memory_is_bounded()
    {
        Counter<long> many = _meter.CreateCounter<long>("a.many");
        using MetricsReader reader = Read();
        for (int i = 0; i < 3_000; i++)
            many.Add(1, new KeyValuePair<string, object?>("id", i));
        Assert.InRange(reader.Read().Split('\n').Length, 1_000, 1_010);
    }

    [Fact]
    public async Task A_silo_answers_Prometheus_with_what_its_requests_take()
    {
        await using HttpTestSilo silo = await HttpTestSilo.StartAsync();
        HttpAnswer first = await silo.SendAsync("GET", "/metrics");
        Assert.Equal((HttpStatusCode.OK, PrometheusText.ContentType), (first.Status, first.Headers["Content-Type"]));
        await silo.SendAsync("GET", "/v1/config/a");

        string text = (await silo.SendAsync("GET", "/metrics")).Text;
        Assert.Contains("coordinator_request_duration_seconds_count{coordinator_operation=\"GetConfig\"", text, StringComparison.Ordinal);
        Assert.Contains("http_route=\"/v1/config/{name}\"", text, StringComparison.Ordinal);
        Assert.Contains("dotnet_process_cpu_time_seconds_total", text, StringComparison.Ordinal);
    }

    private MetricsReader Read() => new(instrument => instrument.Meter == _meter);
}
