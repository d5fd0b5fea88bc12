using System.Diagnostics.Metrics;

namespace Coordinator.Silo.Telemetry;

/// <summary>
/// Measures from the first look on, for whoever reads <c>/metrics</c>. Invariant: before that nothing is measured for it.
/// </summary>
/// <remarks>
/// OpenTelemetry's own exporter for Prometheus is published as a prerelease only. An up-down counter is left out: its value is what was
/// counted since the process began.
/// </remarks>
internal sealed class MetricsReader : IDisposable
{
    /// <summary>What a silo tells: of itself, of the requests over HTTP, and of the runtime.</summary>
    public static readonly IReadOnlyList<string> Meters = ["Coordinator", "Microsoft.AspNetCore.Hosting", "System.Runtime"];

    private static readonly Lazy<MetricsReader> OfProcess = new(() => new MetricsReader(instrument => Meters.Contains(instrument.Meter.Name)));

    private readonly Lock _reading = new();
    private readonly Lock _changing = new();
    private readonly MeterListener _listener = new();
    private volatile MetricValues[] _all = [];

    public MetricsReader(Func<Instrument, bool> isWanted)
    {
        _listener.InstrumentPublished = (instrument, listener) =>
        {
            if (isWanted(instrument) && MetricValues.For(instrument) is { } values)
                Add(values, listener);
        };
        _listener.MeasurementsCompleted = (_, values) => Remove((MetricValues)values!);
        _listener.SetMeasurementEventCallback<int>((_, value, tags, values) => ((MetricValues)values!).Record(value, tags));
        _listener.SetMeasurementEventCallback<long>((_, value, tags, values) => ((MetricValues)values!).Record(value, tags));
        _listener.SetMeasurementEventCallback<double>((_, value, tags, values) => ((MetricValues)values!).Record(value, tags));
        _listener.Start();
    }

    /// <summary>All that has been measured in this process since the first call, as text for Prometheus.</summary>
    public static string ReadProcess() => OfProcess.Value.Read();

    public string Read()
    {
        PrometheusText text = new();
        lock (_reading)
        {
            // A name is told once, by the meter that came last.
            MetricValues[] all = [.. _all.GroupBy(values => PrometheusNames.Of(values.Instrument), (_, same) => same.Last())
                .OrderBy(values => values.Instrument.Name, StringComparer.Ordinal)];
            foreach (MetricValues values in all)
                values.BeginReading();
            _listener.RecordObservableInstruments();
            foreach (MetricValues values in all)
            {
                text.Begin(values.Instrument);
                values.Write(text);
            }
        }
        return text.ToString();
    }

    public void Dispose() => _listener.Dispose();

    // Not under the lock of a reading: that asks instruments, which may make others.
    private void Add(MetricValues values, MeterListener listener)
    {
        lock (_changing)
            _all = [.. _all, values];
        listener.EnableMeasurementEvents(values.Instrument, values);
    }

    private void Remove(MetricValues values)
    {
        lock (_changing)
            _all = [.. _all.Where(other => other != values)];
    }
}
