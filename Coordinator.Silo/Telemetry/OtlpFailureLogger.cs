using System.Diagnostics.Tracing;
using System.Globalization;
using Coordinator.Silo.Hosting;

namespace Coordinator.Silo.Telemetry;

/// <summary>
/// Logs export failures, which the exporter reports only to event listeners. Logging is throttled, because the exporter
/// retries every few seconds.
/// </summary>
internal sealed class OtlpFailureLogger(ILoggerFactory loggers) : EventListener, IHostedService
{
    private const string Source = "OpenTelemetry-Exporter-OpenTelemetryProtocol";
    private static readonly TimeSpan LogInterval = TimeSpan.FromMinutes(10);

    private readonly Lock _gate = new();
    private readonly TimeProvider _time = TimeProvider.System;
    private readonly ILogger _logger = loggers.CreateLogger("Coordinator");
    private long? _reportedAt;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override void OnEventSourceCreated(EventSource eventSource)
    {
        if (eventSource.Name == Source)
            EnableEvents(eventSource, EventLevel.Warning);
    }

    protected override void OnEventWritten(EventWrittenEventArgs eventData)
    {
        if (eventData.EventSource.Name != Source)
            return;
        lock (_gate)
        {
            if (_reportedAt is { } reported && _time.GetElapsedTime(reported) < LogInterval)
                return;
            _reportedAt = _time.GetTimestamp();
        }
        object?[] details = [.. eventData.Payload ?? []];
        // Keep only the first line, because an exception includes its stack trace.
        string reason = eventData.Message is { } format ? string.Format(CultureInfo.InvariantCulture, format, details) : string.Join(' ', details);
        _logger.TelemetryNotSent(reason.Split('\n')[0].Trim());
    }
}
