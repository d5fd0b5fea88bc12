using System.Threading.Channels;
using Coordinator.Silo.Telemetry;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;

namespace Coordinator.Tests.Telemetry;

/// <summary>Tests the data that an OTLP collector receives.</summary>
public sealed class OtlpExportExtensionsTests
{
    [Theory]
    [InlineData("gzip")]
    [InlineData("none")]
    public async Task The_export_is_compressed_if_the_environment_requests_it(string compression)
    {
        var encodings = Channel.CreateUnbounded<string>();
        WebApplicationBuilder collecting = WebApplication.CreateSlimBuilder();
        collecting.Logging.ClearProviders();
        collecting.WebHost.UseUrls("http://127.0.0.1:0");
        await using WebApplication collector = collecting.Build();
        collector.Run(context =>
        {
            encodings.Writer.TryWrite(context.Request.Headers.ContentEncoding.ToString());
            return Task.CompletedTask;
        });
        await collector.StartAsync();

        WebApplicationBuilder sending = WebApplication.CreateSlimBuilder();
        sending.WebHost.UseUrls("http://127.0.0.1:0");
        sending.AddOtlpExport(
            OtlpSettings.Read(
            [
                new("OTEL_EXPORTER_OTLP_ENDPOINT", collector.Urls.Single()), new("OTEL_EXPORTER_OTLP_PROTOCOL", "http/protobuf"),
                new("OTEL_EXPORTER_OTLP_COMPRESSION", compression), new("OTEL_METRICS_EXPORTER", "none"), new("OTEL_TRACES_EXPORTER", "none"),
                new("OTEL_BLRP_SCHEDULE_DELAY", "10"), new("OTEL_EXPORTER_OTLP_TIMEOUT", "60000"),
            ]),
            peers: 1);
        // The sender logs its listen address at startup, which triggers an export.
        await using WebApplication sender = sending.Build();
        await sender.StartAsync();

        using CancellationTokenSource timeout = new(TimeSpan.FromMinutes(1));
        Assert.Equal(compression == "gzip" ? "gzip" : "", await encodings.Reader.ReadAsync(timeout.Token));
    }
}
