using Coordinator.Silo.Telemetry;

namespace Coordinator.Tests.Telemetry;

public sealed class OtlpSettingsTests
{
    [Theory]
    [InlineData("", "")]
    [InlineData("OTEL_SERVICE_NAME=locks", "")]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=", "")]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4317", "metrics traces logs")]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=\"http://c:4317\"\r", "metrics traces logs")]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4317 OTEL_LOGS_EXPORTER=none", "metrics traces")]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=http://c:4317 OTEL_SDK_DISABLED=True", "")]
    [InlineData("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=http://c:4318/v1/traces", "traces")]
    [InlineData("OTEL_METRICS_EXPORTER=otlp", "metrics")]
    [InlineData("OTEL_METRICS_EXPORTER=console,otlp", "metrics")]
    public void A_signal_is_exported_only_if_an_endpoint_or_exporter_is_configured(string environment, string sent)
    {
        OtlpSettings settings = Read(environment);
        string[] sends = [settings.SendsMetrics ? "metrics" : "", settings.SendsTraces ? "traces" : "", settings.SendsLogs ? "logs" : ""];
        Assert.Equal(sent, string.Join(' ', sends.Where(one => one.Length > 0)));
        Assert.Empty(settings.Unused);
        Assert.Equal(sent.Length > 0, settings.SendsAny);
    }

    [Theory]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=c:4317", "http://collector:4317")]
    [InlineData("OTEL_EXPORTER_OTLP_ENDPOINT=grpc://c:4317", "http://collector:4317")]
    [InlineData("OTEL_TRACES_EXPORTER=zipkin", "otlp or none")]
    public void An_invalid_setting_is_reported_with_the_allowed_values(string environment, string allowed)
    {
        OtlpSettings settings = Read(environment);
        Assert.False(settings.SendsAny);
        Assert.Contains(allowed, Assert.Single(settings.Unused), StringComparison.Ordinal);
    }

    private static OtlpSettings Read(string environment) => OtlpSettings.Read(environment.Split(' ', StringSplitOptions.RemoveEmptyEntries)
        .Select(one => one.Split('=', 2)).Select(one => KeyValuePair.Create(one[0], (string?)one[1])));
}
