using System.Diagnostics.Metrics;

namespace Coordinator.Hosting;

/// <summary>
/// Counts the pooled database connections that this process is using, from the OpenTelemetry metric that drivers such
/// as Npgsql publish. The count is zero without such a driver. This class is thread-safe.
/// </summary>
internal sealed class DatabaseConnectionGauge : IDisposable
{
    private readonly Lock _gate = new();
    private readonly MeterListener _listener = new();
    private int _used;

    public DatabaseConnectionGauge()
    {
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            // Npgsql 8 and 9 use the second name.
            if (instrument is { IsObservable: true, Name: "db.client.connection.count" or "db.client.connections.usage" })
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<int>((_, count, tags, _) =>
        {
            foreach (KeyValuePair<string, object?> tag in tags)
                _used += tag is { Key: "db.client.connection.state" or "state", Value: "used" } ? count : 0;
        });
        _listener.Start();
    }

    public int Read()
    {
        lock (_gate)
        {
            _used = 0;
            try
            {
                _listener.RecordObservableInstruments();
            }
            // A driver whose metric fails must not prevent work from starting. The other drivers have been counted.
            catch (AggregateException)
            {
                return _used;
            }
            return _used;
        }
    }

    public void Dispose() => _listener.Dispose();
}
