using Coordinator.Replica.Failover;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Zones;

/// <summary>One writable database server, with the row of a single peer and the rows of safety rule 35.</summary>
internal sealed class ZoneDatabase(SimulatedPeerRow row, long timeline)
{
    private const long SystemId = 1;

    private Dictionary<Guid, HostRecord> _records = [];
    private Dictionary<Guid, GracePeriod> _losses = [];

    public SimulatedPeerRow Row { get; set; } = row;

    public DatabaseMoment Moment => new(SystemId, timeline, Lsn: 0);

    /// <summary>Identifies the server. Each simulated server starts once.</summary>
    public long ServerStart => timeline;

    /// <summary>The position in the peer's durability marker row.</summary>
    public DatabaseMoment Marker { get; set; }

    /// <summary>The name of the primary instance, and the number of its heartbeats.</summary>
    public (string? Host, long Heartbeat) Primary { get; set; }

    /// <summary>Returns the server that a standby becomes if it receives no further commit.</summary>
    public ZoneDatabase CopyToStandby() =>
        new(Row.Copy(), timeline + 1) { _records = new(_records), _losses = new(_losses), Marker = Marker, Primary = Primary };

    public LoadedPeer Load() => Row.Load() with { Moment = Moment, DatabaseStart = ServerStart };

    public HostReading ReadHosts(TimeSpan time) => new(DatabaseTimeline.Of(Moment), ServerStart, time, [.. _records.Values]);

    public void Write(HostUpdate update)
    {
        _records[update.Own.Id] = update.Own;
        foreach (HostRecord overdue in update.Overdue.Where(IsUnchanged))
            _records[overdue.Id] = overdue;
        foreach (HostRecord obsolete in update.Obsolete.Where(IsUnchanged))
            _records.Remove(obsolete.Id);
    }

    /// <returns>Whether the loss requires a recovery, and was therefore reported.</returns>
    public bool Report(LostActivation loss)
    {
        if (!loss.RequiresRecovery(new StorageMark(Row.StorageId, Row.Epoch, Row.WriteSeq)))
            return false;

        Row.Epoch++;
        Row.ActivationMark = 0;
        _losses[Row.StorageId] = _losses.GetValueOrDefault(Row.StorageId).AtLeast(loss.Remaining);
        return true;
    }

    public GracePeriod? ReadLosses() => _losses.TryGetValue(Row.StorageId, out GracePeriod period) ? period : null;

    private bool IsUnchanged(HostRecord record) => _records.GetValueOrDefault(record.Id)?.Version == record.Version;
}
