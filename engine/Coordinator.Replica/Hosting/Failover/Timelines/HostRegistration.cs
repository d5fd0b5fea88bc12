using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica.Failover;

/// <summary>
/// Decides what one process writes to its <see cref="HostRecord"/>, and whether its peers can use a new timeline
/// (safety rule 35). The caller reads all records, performs the resulting update, and then confirms that update.
/// </summary>
/// <remarks>
/// Invariant: the record moves to a new timeline only in an update that first reports the activations which that
/// timeline lacks. All <c>now</c> arguments are readings of one monotonic clock.
/// </remarks>
internal sealed class HostRegistration(Guid id, string name)
{
    public static readonly TimeSpan RenewalInterval = TimeSpan.FromSeconds(5);

    /// <summary>
    /// How long peers wait for the other hosts. It covers a DNS record that still names the old server.
    /// </summary>
    public static readonly TimeSpan CheckTimeout = TimeSpan.FromSeconds(15);

    private static readonly TimeSpan OverdueAfter = 3 * RenewalInterval;
    private static readonly TimeSpan MinRenewalInterval = RenewalInterval - TimeSpan.FromSeconds(1);

    private readonly HostRoster _roster = new();
    private readonly List<HostActivation> _activations = [];
    private long _count;
    private long _version;

    /// <summary>The timeline of the last confirmed update, and the time of the first update on that timeline.</summary>
    private DatabaseTimeline _checked;
    private TimeSpan _checkedSince;
    private TimeSpan _renewedAt;

    public HostReading? Latest => _roster.Latest;

    /// <summary>
    /// Counts an activation. The peer must not run until it has a <see cref="HostActivation.StoredNumber"/>.
    /// </summary>
    public HostActivation Add(PeerKey key, StorageMark mark, TimeSpan now)
    {
        HostActivation activation = new(key, mark) { Number = ++_count, ServedAt = now };
        _activations.Add(activation);
        return activation;
    }

    /// <summary>Records that an activation is about to write, or has accepted longer TTLs.</summary>
    /// <returns>Whether the count has increased, so that the record is due.</returns>
    public bool OnServing(HostActivation activation, GracePeriod holds, TimeSpan now)
    {
        // A failover can also lose only the commits with these TTLs, which a recovery then does not know.
        GracePeriod covered = activation.Holds.AtLeast(GracePeriod.Minimum);
        bool isLonger = covered.AtLeast(holds) != covered;
        if (isLonger)
            activation.Number = ++_count;

        activation.Holds = holds;
        activation.ServedAt = now;
        return isLonger;
    }

    /// <returns>The update to perform, or null if the stored record is current.</returns>
    public HostUpdate? OnRead(HostReading reading, HostState state, TimeSpan now)
    {
        _roster.Update(reading);
        HostRecord? stored = reading.Records.FirstOrDefault(record => record.Id == id);
        bool isUnchanged = stored is not null && (stored.State, stored.Timeline, stored.Count) == (state, reading.Timeline, _count);
        bool isConfirmed = stored?.Version == _version && _checked == reading.Timeline && _activations.TrueForAll(IsStored);
        if (isUnchanged && isConfirmed && now - _renewedAt < MinRenewalInterval)
            return null;

        HostRecord own = new(id, name, state, reading.Timeline, ++_version, reading.DatabaseTime, _count);
        LostActivation[] losses = reading.Timeline.HasReplaced(_checked) ? FindLosses(stored?.Count ?? 0, now) : [];

        // Ages count up to this host's previous renewal, so that a database outage makes no record overdue.
        if (stored?.Timeline != reading.Timeline)
            return new HostUpdate(losses, own, Overdue: [], Obsolete: []);

        HostRecord[] overdue = [.. reading.Records.Where(record => IsOverdue(record, stored)).Select(record => record with { State = HostState.Overdue })];
        HostRecord[] obsolete = [.. reading.Records.Where(record => stored.RenewedAt - record.RenewedAt > RetentionOf(record.State))];
        return new HostUpdate(losses, own, overdue, obsolete);
    }

    /// <summary>Records that the database has committed the update of the latest reading.</summary>
    public void OnUpdated(HostUpdate update, TimeSpan now)
    {
        if (_checked != update.Own.Timeline)
        {
            _checked = update.Own.Timeline;
            _checkedSince = now;
        }

        _renewedAt = now;

        foreach (HostActivation activation in _activations.Where(activation => activation.Number <= update.Own.Count))
            activation.StoredNumber = activation.Number;

        ForgetReplacedActivations(now);

        HostReading reading = _roster.Latest!;
        _roster.Update(reading with { Records = [.. update.Overdue.Append(update.Own).Concat(reading.Records).DistinctBy(record => record.Id)] });
    }

    /// <summary>Decides on the timeline of the latest reading.</summary>
    /// <param name="verified">The last timeline that the peer has verified.</param>
    /// <param name="isLossless">Whether the operator has declared that failovers never lose commits.</param>
    public TimelineVerdict Decide(DatabaseTimeline verified, bool isLossless, TimeSpan now)
    {
        DatabaseTimeline current = _roster.Latest!.Timeline;
        if (isLossless || !current.HasReplaced(verified))
            return new TimelineVerdict(TimelineAction.Continue, current, []);

        string[] missing = _roster.FindUnchecked(verified);

        // The timeout starts with this host's own update, because no host can write while the commits are blocked.
        bool hasTimedOut = _checked == current && now - _checkedSince >= CheckTimeout;
        TimelineAction action = hasTimedOut ? TimelineAction.Recover : TimelineAction.Wait;
        return new TimelineVerdict(missing.Length == 0 ? TimelineAction.Continue : action, current, missing);
    }

    private static bool IsStored(HostActivation activation) => activation.StoredNumber == activation.Number;

    private static bool IsOverdue(HostRecord record, HostRecord own) =>
        record.State == HostState.Active && record.Timeline == own.Timeline && own.RenewedAt - record.RenewedAt > OverdueAfter;

    /// <summary>
    /// Returns how long a record is kept. A peer that has read an earlier version must still find it, and its host must
    /// still find its count. An active record of a former timeline also waits for the groups that have not started.
    /// </summary>
    private static TimeSpan RetentionOf(HostState state) => state switch
    {
        HostState.Stopped => TimeSpan.FromMinutes(10),
        HostState.Overdue => TimeSpan.FromHours(1),
        _ => TimeSpan.FromDays(7),
    };

    private LostActivation[] FindLosses(long storedCount, TimeSpan now) =>
    [
        .. _activations.Where(activation => activation.StoredNumber > storedCount).Select(activation =>
        {
            // The former server can have extended sessions for as long as it accepted commits (safety rule 33).
            TimeSpan lastContact = activation.ServedAt > _renewedAt + RenewalInterval ? activation.ServedAt : _renewedAt + RenewalInterval;
            return new LostActivation(activation.Key, activation.Mark, activation.Holds, activation.Holds.After(now - lastContact));
        }),
    ];

    /// <summary>Forgets an activation once its holders have expired, if a later one reveals the same loss.</summary>
    private void ForgetReplacedActivations(TimeSpan now)
    {
        Dictionary<PeerKey, HostActivation> latest = [];
        foreach (HostActivation activation in _activations.Where(IsStored))
            latest[activation.Key] = activation;

        _activations.RemoveAll(activation =>
            IsStored(activation) && latest[activation.Key] != activation && activation.Holds.After(now - activation.ServedAt).LongestUs == 0);
    }
}
