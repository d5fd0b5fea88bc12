using Coordinator.Replica.Storage;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Storage;

/// <summary>Simulates one PostgreSQL database as the peers see it.</summary>
/// <remarks>
/// Each operation is sent, executes at a single instant (a write holds its row lock until it commits), and returns a
/// response. Each of the three steps can fail independently, and a write whose outcome was reported as unknown can
/// still commit. Invariant: committed data is retained unless the database is restored from a backup or emptied.
/// </remarks>
internal sealed partial class SimulatedDatabase(
    string name, EventQueue events, Prng random, Trace trace, CoverageCounter happenings)
{
    private readonly SortedDictionary<long, SimulatedPeerRow> _rows = [];
    private readonly SortedDictionary<long, SimulatedPeerRow> _bootstrapRows = [];
    private SortedDictionary<long, SimulatedPeerRow>? _backup;
    private DatabaseMoment _backupMoment;
    private long _lastMark;
    private readonly List<(long DelayUs, Action Action)> _held = [];
    private long _stalledUntilUs;
    private long _serverStart = 1;

    /// <summary>
    /// A counter that is incremented by each database outage. Requests that are in flight when an outage begins never
    /// execute.
    /// </summary>
    private long _generation;

    public string Name { get; } = name;

    public DatabaseMoment Moment { get; private set; } = new(1, 1, 1);

    /// <summary>The database's clock. Without one, the peers report no runs of the server.</summary>
    public Func<long> UnixMs { get; init; } = () => 0;

    public bool IsUp { get; private set; } = true;

    public StorageFaultProfile Faults { get; set; } = StorageFaultProfile.None;

    public PlantedStorageBugs Plants { get; init; } = PlantedStorageBugs.None;

    /// <summary>
    /// Gets or sets the callback that is invoked as each write commits. It receives the row as it was before the write.
    /// </summary>
    public Action<SimulatedPeerRow, PeerWrite>? OnWriteCommitted { get; set; }

    /// <summary>
    /// Gets or sets the callback that is invoked when the database rejects a write from the current activation because
    /// the write's content is invalid. The callback receives the peer's row and the write.
    /// </summary>
    public Action<SimulatedPeerRow, PeerWrite>? Rejecting { get; set; }

    /// <summary>Gets or sets the callback that is invoked as each activation commits.</summary>
    public Action<PeerKey, long>? Activating { get; set; }

    /// <summary>
    /// Inserts a peer's row. Only bootstrap and the creation of a joining peer insert rows (safety rule 1).
    /// </summary>
    public void Bootstrap(SimulatedPeerRow row)
    {
        _rows.Add(row.Key.Peer.Value, row);
        if (Plants.ActivationInserts)
            _bootstrapRows.Add(row.Key.Peer.Value, row.Copy());
    }

    /// <summary>
    /// Deletes all rows of a peer, either because it has left its group or to simulate a manual deletion.
    /// </summary>
    public void Remove(PeerKey key) => _rows.Remove(key.Peer.Value);

    public SimulatedPeerRow? Find(PeerKey key) => _rows.GetValueOrDefault(key.Peer.Value);

    public long NewMark() => ++_lastMark;

    public void Stop()
    {
        IsUp = false;
        _generation++;
        foreach (SimulatedPeerRow row in _rows.Values)
            row.LockedUntilUs = 0;
    }

    public void Start()
    {
        IsUp = true;
        _serverStart++;
    }

    /// <summary>Delays all requests and responses for the specified duration.</summary>
    public void Stall(long durationUs)
    {
        _stalledUntilUs = Math.Max(_stalledUntilUs, events.NowUs + durationUs);
        events.After(durationUs, Release);
    }

    public void Resume()
    {
        _stalledUntilUs = 0;
        Release();
    }

    public void TakeBackup() => (_backup, _backupMoment) = (Copy(_rows), Moment);

    public bool HasBackup => _backup is not null;

    /// <summary>
    /// Returns the row from the latest backup, or <see langword="null"/> if the backup does not contain it.
    /// </summary>
    public SimulatedPeerRow? FindInBackup(PeerKey key) => _backup?.GetValueOrDefault(key.Peer.Value);

    /// <summary>
    /// Simulates an operator restoring the backup. Connections break, and all later changes are lost.
    /// </summary>
    /// <param name="newTimeline">
    /// <see langword="false"/> to simulate restoring the data files without the server starting a new timeline.
    /// </param>
    public void Restore(bool newTimeline = true)
    {
        _generation++;
        _serverStart++;
        Replace(Copy(_backup!));
        Moment = _backupMoment with { Timeline = newTimeline ? Moment.Timeline + 1 : Moment.Timeline };
    }

    /// <summary>Simulates a failover to a fully synchronized standby. Connections break, but no data is lost.</summary>
    public void FailOver()
    {
        _generation++;
        foreach (SimulatedPeerRow row in _rows.Values)
            row.LockedUntilUs = 0;
        Moment = Moment with { Timeline = Moment.Timeline + 1 };
    }

    public void Empty()
    {
        _generation++;
        Replace([]);
    }

    /// <summary>Simulates an external session, such as psql, that locks a peer's row.</summary>
    public void LockRow(PeerKey key, long durationUs)
    {
        if (Find(key) is { } row)
            row.LockedUntilUs = Math.Max(row.LockedUntilUs, events.NowUs + durationUs);
    }

    private void Replace(SortedDictionary<long, SimulatedPeerRow> rows)
    {
        _rows.Clear();
        foreach ((long peer, SimulatedPeerRow row) in rows)
            _rows.Add(peer, row);
    }

    private static SortedDictionary<long, SimulatedPeerRow> Copy(SortedDictionary<long, SimulatedPeerRow> rows)
    {
        var copy = new SortedDictionary<long, SimulatedPeerRow>();
        foreach ((long peer, SimulatedPeerRow row) in rows)
            copy.Add(peer, row.Copy());
        return copy;
    }

    private void Later(long delayUs, Action action)
    {
        if (events.NowUs < _stalledUntilUs)
            _held.Add((delayUs, action));
        else
            events.After(delayUs, action);
    }

    private void Release()
    {
        if (events.NowUs < _stalledUntilUs)
            return;
        foreach ((long delayUs, Action action) in _held)
            events.After(delayUs, action);
        _held.Clear();
    }

    private long Delay()
    {
        if (random.Chance(Faults.SlowChance))
        {
            happenings.Count(CoverageEvent.WriteSlow);
            return random.Skewed(1_000, Faults.SlowMaxUs);
        }
        return random.Between(60, 350);
    }
}
