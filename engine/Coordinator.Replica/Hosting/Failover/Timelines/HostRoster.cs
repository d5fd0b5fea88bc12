namespace Coordinator.Replica.Failover;

/// <summary>Determines the hosts that can have taken over a peer on a former timeline (safety rule 35).</summary>
/// <remarks>
/// Invariant: a host that was active when this process last read the former timeline counts until it has written a
/// later record. A lagging standby can lack that host, or list it with an older record.
/// </remarks>
internal sealed class HostRoster
{
    private readonly Dictionary<Guid, HostRecord> _formerlyActive = [];

    public HostReading? Latest { get; private set; }

    public void Update(HostReading reading)
    {
        if (Latest is { } former && reading.Timeline.HasReplaced(former.Timeline))
        {
            foreach (HostRecord record in former.Records.Where(record => record.State == HostState.Active && record.Timeline == former.Timeline))
                _formerlyActive[record.Id] = record;
        }

        // A later record that is overdue proves nothing, because it can be from after this process lost contact.
        foreach (HostRecord record in reading.Records.Where(record => record.State != HostState.Overdue))
        {
            if (_formerlyActive.GetValueOrDefault(record.Id)?.Version < record.Version)
                _formerlyActive.Remove(record.Id);
        }

        Latest = reading;
    }

    /// <summary>Returns the names of the hosts that have not checked the timeline of <see cref="Latest"/>.</summary>
    /// <param name="verified">The peer's timeline. An earlier wait or recovery has covered the lower ones.</param>
    public string[] FindUnchecked(DatabaseTimeline verified)
    {
        HostReading latest = Latest!;
        IEnumerable<HostRecord> active = _formerlyActive.Values.Concat(latest.Records.Where(record => record.State == HostState.Active));
        return [.. active.Where(record => latest.Timeline.HasReplaced(record.Timeline) && record.Timeline.Number >= verified.Number)
            .DistinctBy(record => record.Id).Select(record => record.Name).Order(StringComparer.Ordinal)];
    }
}
