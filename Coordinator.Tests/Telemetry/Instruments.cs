using System.Collections.Concurrent;
using System.Diagnostics.Metrics;
using System.Runtime.CompilerServices;
using Coordinator.Api.Health;
using Coordinator.Api.Http;
using Coordinator.Api.Telemetry;
using Coordinator.Client.Telemetry;
using Coordinator.Hosting.Jobs;
using Coordinator.Hosting.Partitions;
using Coordinator.Peers.Memory;
using Coordinator.Peers.Telemetry;
using Coordinator.Silo.Hosting.Monitoring;
using Coordinator.Silo.Telemetry;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Tests.Telemetry;

/// <summary>
/// Discovers all instruments of silos and clients, and the runtime instruments that a silo also exports.
/// </summary>
internal static class Instruments
{
    private static readonly string[] Own = [WriteLatencyMetrics.MeterName, ClientMetrics.Name, JobTelemetry.Name];

    /// <summary>Returns Coordinator's own instruments, one per name, sorted by name.</summary>
    public static IReadOnlyList<Instrument> OfCoordinator() => [.. All().Where(instrument => Own.Contains(instrument.Meter.Name))];

    /// <summary>Returns the names of all Prometheus series that a silo or client can export.</summary>
    public static IReadOnlySet<string> PrometheusSeries() => All().SelectMany(SeriesOf).ToHashSet();

    private static List<Instrument> All()
    {
        // Use a concurrent collection, because other tests can create instruments at the same time.
        ConcurrentQueue<Instrument> found = [];
        using MeterListener listener = new()
        {
            InstrumentPublished = (instrument, _) =>
            {
                if (Own.Contains(instrument.Meter.Name) || MetricsReader.Meters.Contains(instrument.Meter.Name))
                    found.Enqueue(instrument);
            },
        };
        RuntimeHelpers.RunClassConstructor(typeof(WriteLatencyMetrics).TypeHandle);
        RuntimeHelpers.RunClassConstructor(typeof(RequestMetrics).TypeHandle);
        RuntimeHelpers.RunClassConstructor(typeof(ClientMetrics).TypeHandle);
        RuntimeHelpers.RunClassConstructor(typeof(JobTelemetry).TypeHandle);
        RuntimeHelpers.RunClassConstructor(typeof(PartitionTelemetry).TypeHandle);
        using GroupGauges groups = new([], MemoryBudget.OfProcess, TimeProvider.System);
        using ClusterHealthGauge health = new([], new());
        SiloWarningMonitor monitor = new([], null, new SiloWarnings(), NullLogger.Instance, TimeProvider.System);
        using SiloGauges silo = new(new Dictionary<string, string>(), monitor, null);
        listener.Start();
        return [.. found.DistinctBy(instrument => instrument.Name).OrderBy(instrument => instrument.Name, StringComparer.Ordinal)];
    }

    private static string[] SeriesOf(Instrument instrument)
    {
        string name = PrometheusNameConverter.Of(instrument);
        return PrometheusNameConverter.IsOf(instrument, typeof(Histogram<>)) ? [$"{name}_bucket", $"{name}_sum", $"{name}_count"] : [name];
    }
}
