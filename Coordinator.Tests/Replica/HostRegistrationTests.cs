using Coordinator.Raft;
using Coordinator.Replica.Failover;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Tests.Replica;

/// <summary>Tests the decisions of safety rule 35 that the simulator's faults rarely reach.</summary>
public sealed class HostRegistrationTests
{
    private const long Second = 1_000_000;

    private static readonly DatabaseTimeline First = new(System: 1, Number: 1);
    private static readonly PeerKey Key = new(0, new PeerId(1));
    private static readonly StorageMark Mark = new(Guid.NewGuid(), Epoch: 5, WriteSeq: 9);

    private readonly HostRegistration _primary = new(Guid.NewGuid(), "primary");
    private readonly HostRegistration _other = new(Guid.NewGuid(), "other");
    private Dictionary<Guid, HostRecord> _records = [];
    private DatabaseTimeline _timeline = First;
    private TimeSpan _now = TimeSpan.FromDays(1);

    [Fact]
    public void A_peer_waits_for_a_host_that_the_standby_never_received()
    {
        Exchange(_primary);
        Dictionary<Guid, HostRecord> standby = new(_records);
        Exchange(_other, _primary);

        Promote(standby);

        Assert.Equal((TimelineAction.Wait, "other"), Decide());
        Pass(seconds: 15, _primary);
        Assert.Equal((TimelineAction.Recover, "other"), Decide());
    }

    [Fact]
    public void A_peer_does_not_wait_for_a_host_that_has_stopped_since_the_last_reading()
    {
        Exchange(_other, _primary);
        Exchange(_other, HostState.Stopped);

        Promote(_records);

        Assert.Equal(TimelineAction.Continue, Decide().Action);
    }

    [Theory]
    [InlineData(15, "Wait")]
    [InlineData(30, "Continue")]
    public void A_peer_ignores_only_a_host_that_was_overdue_before_the_failover(int seconds, string expected)
    {
        Exchange(_other, _primary);
        Pass(seconds, _primary);

        Promote(_records);

        Assert.Equal(expected, $"{Decide().Action}");
    }

    [Fact]
    public void A_database_outage_makes_no_host_overdue()
    {
        Exchange(_other, _primary);
        _now += TimeSpan.FromHours(1);
        Exchange(_primary);

        Promote(_records);

        Assert.Equal(TimelineAction.Wait, Decide().Action);
    }

    [Fact]
    public void A_peer_waits_for_a_host_that_became_overdue_only_after_the_peer_lost_contact()
    {
        HostRegistration third = new(Guid.NewGuid(), "third");
        Exchange(_other, third, _primary);
        Pass(seconds: 5, _other, third);
        Pass(seconds: 30, third);

        Promote(_records);
        Exchange(third);

        Assert.Equal((TimelineAction.Wait, "other"), Decide());
    }

    [Fact]
    public void A_host_that_caused_a_recovery_does_not_delay_the_next_failover()
    {
        Exchange(_other, _primary);
        Promote(_records);
        DatabaseTimeline recovered = _timeline;

        Promote(_records);

        Assert.Equal(TimelineAction.Wait, Decide().Action);
        Assert.Equal(TimelineAction.Continue, Decide(recovered).Action);
    }

    [Fact]
    public void The_records_from_before_pg_upgrade_delay_no_failover()
    {
        _timeline = First with { Number = 3 };
        Exchange(_other, _primary);
        DatabaseTimeline upgraded = _timeline = new DatabaseTimeline(System: 2, Number: 1);
        Exchange(_primary);

        Promote(_records);

        Assert.Equal(TimelineAction.Continue, Decide(upgraded).Action);
    }

    [Fact]
    public void A_stopping_host_reports_its_lost_activation_with_the_remaining_time()
    {
        Exchange(_other);
        Dictionary<Guid, HostRecord> standby = new(_records);
        _other.OnServing(_other.Add(Key, Mark, _now), new GracePeriod(10 * Second, 120 * Second), _now);
        Exchange(_other);
        _now += TimeSpan.FromSeconds(45);
        Promote(standby);

        LostActivation loss = Assert.Single(Exchange(_other, HostState.Stopped));

        // The former server can have accepted commits until the host's next renewal was due.
        Assert.Equal(new GracePeriod(0, 80 * Second), loss.Remaining);
    }

    [Theory]
    [InlineData(60, 0)]
    [InlineData(120, 1)]
    public void A_replicated_activation_is_reported_only_for_lost_TTLs_above_the_minimum_grace_period(long ttlSeconds, int reports)
    {
        HostActivation activation = _other.Add(Key, Mark, _now);
        Exchange(_other);
        Dictionary<Guid, HostRecord> standby = new(_records);
        _other.OnServing(activation, new GracePeriod(0, ttlSeconds * Second), _now);
        Exchange(_other);

        Promote(standby);

        Assert.Equal(reports, Exchange(_other, HostState.Active).Count);
    }

    [Theory]
    [InlineData(false, 9, 10, 0, true)]
    [InlineData(true, 9, 60, 30, false)]
    [InlineData(true, 9, 120, 30, true)]
    [InlineData(true, 9, 120, 0, false)]
    [InlineData(true, 4, 10, 0, true)]
    public void After_a_recovery_only_holders_that_can_outlast_it_require_another(bool hasOtherStorage, long epoch, long ttl, long remaining, bool expected)
    {
        LostActivation loss = new(Key, Mark, new GracePeriod(0, ttl * Second), new GracePeriod(0, remaining * Second));

        Assert.Equal(expected, loss.RequiresRecovery(new StorageMark(hasOtherStorage ? Guid.NewGuid() : Mark.StorageId, epoch, WriteSeq: 9)));
    }

    private (TimelineAction Action, string Unchecked) Decide(DatabaseTimeline? verified = null)
    {
        Exchange(_primary);
        TimelineVerdict verdict = _primary.Decide(verified ?? First, isLossless: false, _now);
        return (verdict.Action, string.Join(' ', verdict.Unchecked));
    }

    private void Promote(Dictionary<Guid, HostRecord> standby)
    {
        _records = standby;
        _timeline = _timeline with { Number = _timeline.Number + 1 };
        Exchange(_primary);
    }

    private void Pass(int seconds, params HostRegistration[] hosts)
    {
        for (TimeSpan end = _now + TimeSpan.FromSeconds(seconds); _now < end;)
        {
            _now += HostRegistration.RenewalInterval;
            Exchange(hosts);
        }
    }

    private void Exchange(params HostRegistration[] hosts) => Array.ForEach(hosts, host => Exchange(host, HostState.Active));

    private IReadOnlyList<LostActivation> Exchange(HostRegistration host, HostState state)
    {
        if (host.OnRead(new HostReading(_timeline, ServerStart: _timeline.Number, _now, [.. _records.Values]), state, _now) is not { } update)
            return [];

        foreach (HostRecord record in update.Overdue.Append(update.Own))
            _records[record.Id] = record;
        host.OnUpdated(update, _now);
        return update.Losses;
    }
}
