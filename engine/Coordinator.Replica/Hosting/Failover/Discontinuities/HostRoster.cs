namespace Coordinator.Replica.Failover;

/// <summary>Determines the hosts that can have taken over a peer on a former run (safety rule 35).</summary>
/// <remarks>
/// Invariant: a host that was active when this process last read the former run counts until it has written a later
/// record. A lagging copy can lack that host, or list it with an older record.
/// </remarks>
internal sealed class HostRoster
{
    private readonly Dictionary<Guid, HostRecord> _formerlyActive = [];

    public HostReading? Latest { get; private set; }

    public void Update(HostReading reading)
    {
        if (Latest is { } former && reading.Run.HasReplaced(former.Run))
        {
            foreach (HostRecord record in former.Records.Where(record => record.State == HostState.Active && !former.Run.HasReplaced(record.Run)))
                _formerlyActive[record.Id] = record;
        }

        // A later record that is overdue proves nothing, because it can be from after this process lost contact.
        foreach (HostRecord record in reading.Records.Where(record => record.State != HostState.Overdue))
        {
            // A marker directory can have confirmed the run with a record that is not the host's last one.
            if (_formerlyActive.GetValueOrDefault(record.Id)?.Version < record.Version || !reading.Run.HasReplaced(record.Run))
                _formerlyActive.Remove(record.Id);
        }

        Latest = reading;
    }

    /// <summary>Returns the names of the hosts that have not confirmed the run of <see cref="Latest"/>.</summary>
    /// <param name="verified">The peer's run. An earlier wait or recovery has covered the runs before it.</param>
    public string[] FindUnconfirmed(DatabaseRun verified) =>
    [
        .. _formerlyActive.Values.Concat(Latest!.Unconfirmed).Where(record => !record.Precedes(verified))
            .DistinctBy(record => record.Id).Select(record => record.Name).Order(StringComparer.Ordinal),
    ];
}
