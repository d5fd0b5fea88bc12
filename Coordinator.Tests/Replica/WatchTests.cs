using Coordinator.Contracts;
using Coordinator.Replica;
using Coordinator.Replica.Watches;

namespace Coordinator.Tests.Replica;

/// <summary>Tests the events that a replica delivers to configuration watchers (safety rule 22).</summary>
public sealed class WatchTests
{
    private readonly WatchedPeer _peer = new();

    [Fact]
    public void Watch_without_a_start_revision_starts_at_the_revision_confirmed_by_a_quorum()
    {
        _peer.Put("a");
        WatchTicket ticket = _peer.Submit(WatchedPeer.Key("a", from: 0));
        Assert.True(_peer.Waits(ticket));

        _peer.ConfirmRound();
        Assert.True(_peer.Waits(ticket));
        _peer.CatchUp();

        WatchPage page = _peer.PageOf(ticket);
        Assert.Equal((ErrorCode.Ok, 0, 2L), (page.Error, page.Events.Count, page.NextRevision));
    }

    [Fact]
    public void Past_events_are_delivered_immediately_and_new_events_when_they_are_applied()
    {
        _peer.Put("a", "1");
        _peer.Put("b", "2");
        _peer.CatchUp();
        WatchPage past = _peer.PageOf(_peer.Submit(WatchedPeer.Key("a", from: 1)));
        Assert.Equal(("1", 3L), (Assert.Single(past.Events).Entry.Value.ToStringUtf8(), past.NextRevision));

        WatchTicket next = _peer.Submit(WatchedPeer.Key("a", from: 3));
        _peer.Put("b", "3");
        _peer.CatchUp();
        Assert.True(_peer.Waits(next));
        _peer.Put("a", "4");
        _peer.CatchUp();

        WatchPage reported = _peer.PageOf(next);
        Assert.Equal(("4", 5L), (Assert.Single(reported.Events).Entry.Value.ToStringUtf8(), reported.NextRevision));
        Assert.Equal((_peer.Group.AppliedIndex, 4L), (reported.Position.Index, reported.Position.Revision));
    }

    [Fact]
    public void Deletion_event_contains_its_revision_and_the_previous_value()
    {
        _peer.Put("a", "1");
        _peer.Commit(new Command { DeleteConfig = new DeleteConfig { Key = "a" } });
        _peer.CatchUp();
        Watch watch = WatchedPeer.Key("a", from: 2);
        watch.Config.WithPrevious = true;

        ConfigEvent reported = Assert.Single(_peer.PageOf(_peer.Submit(watch)).Events);

        Assert.Equal(("a", 0L, 2L), (reported.Entry.Key, reported.Entry.Version, reported.Entry.ModifyRevision));
        Assert.Equal(("1", 1L), (reported.Previous.Value.ToStringUtf8(), reported.Previous.ModifyRevision));
    }

    [Theory]
    [InlineData("", true)]
    [InlineData("a", true)]
    [InlineData("a/", true)]
    [InlineData("a/b", true)]
    [InlineData("a/b/c", false)]
    [InlineData("b", false)]
    public void Prefix_watch_receives_events_for_all_keys_with_that_prefix(string prefix, bool isReported)
    {
        WatchTicket other = _peer.Submit(WatchedPeer.Prefix("a/b", from: 1));
        WatchTicket ticket = _peer.Submit(WatchedPeer.Prefix(prefix, from: 1));
        WatchTicket key = _peer.Submit(WatchedPeer.Key("a/b/c", from: 1));

        _peer.Put("a/b");
        _peer.CatchUp();

        Assert.Equal(isReported, !_peer.Waits(ticket));
        Assert.True(_peer.Waits(key));
        Assert.False(_peer.Waits(other));
    }

    [Fact]
    public void Watches_that_are_notified_together_complete_in_submission_order()
    {
        var requested = new List<WatchTicket>();
        for (int i = 0; i < 40; i++)
            requested.Add(_peer.Submit(i % 3 == 0 ? WatchedPeer.Prefix(i % 2 == 0 ? "" : "k", 1) : WatchedPeer.Key($"k{i % 7}", 1)));
        for (int i = 6; i >= 0; i--)
            _peer.Put($"k{i}");
        _peer.CatchUp();

        Assert.Equal(requested, _peer.Pages.Select(page => page.Ticket));
    }

    [Fact]
    public void Watch_that_starts_ahead_of_the_replica_waits_until_the_replica_catches_up()
    {
        _peer.Put("a");
        _peer.Put("a");
        WatchTicket ticket = _peer.Submit(WatchedPeer.Key("a", from: 3));
        _peer.ConfirmRound();
        _peer.CatchUp();
        Assert.True(_peer.Waits(ticket));

        _peer.Put("a", "third");
        _peer.CatchUp();

        Assert.Equal("third", Assert.Single(_peer.PageOf(ticket).Events).Entry.Value.ToStringUtf8());
    }

    [Fact]
    public void Watch_that_starts_ahead_of_the_group_returns_RevisionInFuture()
    {
        _peer.Put("a");
        _peer.CatchUp();
        WatchTicket next = _peer.Submit(WatchedPeer.Key("a", from: 2));
        WatchTicket above = _peer.Submit(WatchedPeer.Key("a", from: 3));
        _peer.ConfirmRound();

        Assert.True(_peer.Waits(next));
        Assert.Equal(ErrorCode.RevisionInFuture, _peer.PageOf(above).Error);
    }

    [Fact]
    public void Watch_that_starts_at_a_compacted_revision_returns_the_compacted_revision()
    {
        for (int i = 0; i < 5; i++)
            _peer.Put("a");
        _peer.Commit(new Command { CompactConfig = new CompactConfig { Revision = 3 } });
        _peer.CatchUp();

        WatchPage below = _peer.PageOf(_peer.Submit(WatchedPeer.Key("a", from: 3)));
        WatchPage above = _peer.PageOf(_peer.Submit(WatchedPeer.Key("a", from: 4)));

        Assert.Equal((ErrorCode.Compacted, 3L), (below.Error, below.CompactedRevision));
        Assert.Equal((ErrorCode.Ok, 2), (above.Error, above.Events.Count));
    }

    [Fact]
    public void Waiting_watch_is_not_affected_by_compaction_of_earlier_revisions()
    {
        WatchTicket ticket = _peer.Submit(WatchedPeer.Key("a", from: 1));
        for (int i = 1; i <= 5; i++)
            _peer.Put("other");
        _peer.Commit(new Command { CompactConfig = new CompactConfig { Revision = 5 } });
        _peer.CatchUp();
        Assert.True(_peer.Waits(ticket));

        // The next log entry compacts this revision, and the replica applies both entries together.
        _peer.Put("a", "told");
        _peer.Commit(new Command { CompactConfig = new CompactConfig { Revision = 6 } });
        _peer.CatchUp();

        WatchPage page = _peer.PageOf(ticket);
        Assert.Equal((ErrorCode.Ok, 7L), (page.Error, page.NextRevision));
        Assert.Equal("told", Assert.Single(page.Events).Entry.Value.ToStringUtf8());
    }

    [Fact]
    public void Waiting_watch_receives_events_even_if_they_are_compacted_immediately()
    {
        // Exceed the history size limit, first with many revisions that are applied together and then with a single
        // revision.
        string large = new('v', 1024 * 1024);
        WatchTicket key = _peer.Submit(WatchedPeer.Key("a", from: 1));
        WatchTicket prefix = _peer.Submit(WatchedPeer.Prefix("large/", from: 1));
        _peer.Put("a", "told");
        for (int i = 0; i < 40; i++)
            _peer.Put($"large/{i % 20}", large);
        _peer.CatchUp();
        Assert.InRange(_peer.Group.Config.History.CompactedRevision, 2, 40);
        Assert.Equal("told", Assert.Single(_peer.PageOf(key).Events).Entry.Value.ToStringUtf8());
        WatchPage page = _peer.PageOf(prefix);
        Assert.InRange(page.NextRevision, _peer.Group.Config.History.CompactedRevision + 1, 42);
        Assert.Equal(page.NextRevision - 2, page.Events.Count);

        WatchTicket next = _peer.Submit(WatchedPeer.Prefix("large/", from: 42));
        Assert.True(_peer.Waits(next));
        var delete = new ConfigOperation { DeletePrefix = new DeletePrefix { Prefix = "large/" } };
        _peer.Commit(new Command { Transaction = new Transaction { Then = { delete } } });
        _peer.CatchUp();
        Assert.Equal(42, _peer.Group.Config.History.CompactedRevision);
        Assert.Equal((ErrorCode.Ok, 20, 43L), (_peer.PageOf(next).Error, _peer.PageOf(next).Events.Count, _peer.PageOf(next).NextRevision));
        Assert.True(_peer.PageOf(next).StartsCompacted);
        Assert.True(_peer.Waits(_peer.Submit(WatchedPeer.Prefix("large/", from: 43))));
    }

    [Fact]
    public void Watches_continue_from_the_history_in_an_installed_snapshot()
    {
        WatchTicket touched = _peer.Submit(WatchedPeer.Key("a", from: 1));
        WatchTicket untouched = _peer.Submit(WatchedPeer.Key("b", from: 1));
        _peer.Put("a", "1");
        _peer.Put("a", "2");
        _peer.Install();

        Assert.Equal(["1", "2"], _peer.PageOf(touched).Events.Select(reported => reported.Entry.Value.ToStringUtf8()));
        Assert.True(_peer.Waits(untouched));
        _peer.Put("b");
        _peer.CatchUp();
        Assert.Equal(3, Assert.Single(_peer.PageOf(untouched).Events).Entry.ModifyRevision);
    }

    [Fact]
    public void Watch_receives_Compacted_if_an_installed_snapshot_lacks_the_history_from_its_position()
    {
        _peer.Put("a");
        _peer.CatchUp();
        WatchTicket ticket = _peer.Submit(WatchedPeer.Key("b", from: 1));
        _peer.Put("a");
        _peer.Put("a");
        _peer.Commit(new Command { CompactConfig = new CompactConfig { Revision = 2 } });
        _peer.Install();

        Assert.Equal((ErrorCode.Compacted, 2L), (_peer.PageOf(ticket).Error, _peer.PageOf(ticket).CompactedRevision));
    }

    [Fact]
    public void Watch_loses_no_events_if_an_installed_snapshot_lacks_only_earlier_revisions()
    {
        WatchTicket ticket = _peer.Submit(WatchedPeer.Key("b", from: 1));
        _peer.Put("a");
        _peer.Put("a");
        _peer.CatchUp();
        _peer.Put("b", "told");
        _peer.Commit(new Command { CompactConfig = new CompactConfig { Revision = 2 } });
        _peer.Install();

        Assert.Equal("told", Assert.Single(_peer.PageOf(ticket).Events).Entry.Value.ToStringUtf8());
    }

    [Fact]
    public void Watch_without_matching_events_receives_a_progress_notification()
    {
        WatchTicket ticket = _peer.Submit(WatchedPeer.Key("a", from: 1));
        _peer.Put("b");
        _peer.Put("c");
        _peer.CatchUp();
        _peer.Turn(afterUs: new ReplicaOptions().WatchProgressUs - 10);
        _peer.HearLeader();
        Assert.True(_peer.Waits(ticket));

        _peer.Turn(afterUs: 10);

        WatchPage page = _peer.PageOf(ticket);
        Assert.Equal((ErrorCode.Ok, 0, 3L), (page.Error, page.Events.Count, page.NextRevision));
    }

    [Fact]
    public void An_abandoned_watch_gets_no_response_and_does_not_count_toward_the_limit()
    {
        var peer = new WatchedPeer(new ReplicaOptions { WatchesMax = 2 });
        WatchTicket parked = peer.Submit(WatchedPeer.Key("a", from: 1));
        WatchTicket reading = peer.Submit(WatchedPeer.Key("a", from: 0));
        peer.Turn(machine => machine.Forget(parked));
        peer.Turn(machine => machine.Forget(reading));
        WatchTicket one = peer.Submit(WatchedPeer.Key("a", from: 1));
        WatchTicket two = peer.Submit(WatchedPeer.Prefix("a", from: 1));
        peer.ConfirmRound();
        peer.Put("a");
        peer.CatchUp();

        Assert.Equal([one, two], peer.Pages.Select(page => page.Ticket));
    }

    [Fact]
    public void Watch_beyond_the_limit_is_rejected()
    {
        var peer = new WatchedPeer(new ReplicaOptions { WatchesMax = 2 });
        WatchTicket one = peer.Submit(WatchedPeer.Key("a", from: 1));
        WatchTicket two = peer.Submit(WatchedPeer.Key("a", from: 0));
        Assert.True(peer.Waits(one) && peer.Waits(two));

        Assert.Equal(ErrorCode.TooManyWatches, peer.PageOf(peer.Submit(WatchedPeer.Key("b", from: 1))).Error);
        Assert.Equal(ErrorCode.TooManyWatches, peer.PageOf(peer.Submit(WatchedPeer.Key("b", from: 0))).Error);
    }

    [Fact]
    public void A_batch_of_events_ends_after_the_revision_that_exceeds_the_byte_limit()
    {
        var peer = new WatchedPeer(new ReplicaOptions { WatchPageBytes = 200 });
        for (int i = 0; i < 4; i++)
            peer.Put("a", new string('x', 100));
        peer.CatchUp();

        WatchPage first = peer.PageOf(peer.Submit(WatchedPeer.Key("a", from: 1)));
        WatchPage second = peer.PageOf(peer.Submit(WatchedPeer.Key("a", from: first.NextRevision)));

        Assert.Equal((2, 3L, 2, 5L), (first.Events.Count, first.NextRevision, second.Events.Count, second.NextRevision));
    }

    [Fact]
    public void Stopping_replica_fails_its_watches_with_Stopping()
    {
        WatchTicket parked = _peer.Submit(WatchedPeer.Key("a", from: 1));
        _peer.Turn(machine => machine.Halt(ServiceState.Stopped, "the test stops it"));
        WatchTicket late = _peer.Submit(WatchedPeer.Key("a", from: 1));

        Assert.Equal(ErrorCode.Stopping, _peer.PageOf(parked).Error);
        Assert.Equal(ErrorCode.Stopping, _peer.PageOf(late).Error);
    }

    [Fact]
    public void Quarantined_or_suspended_replica_fails_its_watches()
    {
        var suspended = new WatchedPeer();
        WatchTicket waiting = suspended.Submit(WatchedPeer.Key("a", from: 1));
        suspended.Turn(machine => machine.Halt(ServiceState.Suspended, "the test suspends it"));
        Assert.Equal(ErrorCode.NotLeader, suspended.PageOf(waiting).Error);

        WatchTicket parked = _peer.Submit(WatchedPeer.Key("a", from: 1));
        _peer.Turn(machine => machine.Halt(ServiceState.Quarantined, "the test takes it out"));
        Assert.Equal(ErrorCode.Quarantined, _peer.PageOf(parked).Error);
    }

    [Fact]
    public void Replica_without_a_leader_returns_NotLeader_instead_of_progress()
    {
        WatchTicket ticket = _peer.Submit(WatchedPeer.Key("a", from: 1));
        for (int i = 0; !_peer.Machine.Raft.Leader.IsNone; i++)
        {
            Assert.True(i < 1000);
            _peer.Turn(afterUs: new ReplicaOptions().TickUs);
        }
        _peer.Turn(afterUs: new ReplicaOptions().WatchProgressUs);

        Assert.Equal(ErrorCode.NotLeader, _peer.PageOf(ticket).Error);
        Assert.Equal(ErrorCode.NotLeader, _peer.PageOf(_peer.Submit(WatchedPeer.Key("a", from: 0))).Error);
    }

    [Fact]
    public void A_watch_waits_for_the_replica_if_the_client_has_seen_a_later_log_index()
    {
        _peer.Put("a", "1");
        Watch watch = WatchedPeer.Key("a", from: 1);
        watch.SeenIndex = _peer.Group.AppliedIndex;
        WatchTicket ticket = _peer.Submit(watch);
        Assert.True(_peer.Waits(ticket));

        _peer.ConfirmRound();
        _peer.CatchUp();

        Assert.Equal("1", Assert.Single(_peer.PageOf(ticket).Events).Entry.Value.ToStringUtf8());
    }

    [Fact]
    public void A_watch_reports_a_rollback_if_the_client_has_seen_an_index_beyond_the_end_of_the_log()
    {
        Watch watch = WatchedPeer.Key("a", from: 1);
        watch.SeenIndex = _peer.Group.AppliedIndex + 1;
        WatchTicket ticket = _peer.Submit(watch);
        _peer.ConfirmRound();

        Assert.Equal(ErrorCode.RolledBack, _peer.PageOf(ticket).Error);
        Assert.Equal(watch.SeenIndex, _peer.Peer.Effects.MarkedIndex);
    }

    [Fact]
    public void Replica_rejects_a_watch_with_an_invalid_key() =>
        Assert.Equal(ErrorCode.InvalidName, _peer.PageOf(_peer.Submit(WatchedPeer.Key("", from: 1))).Error);
}
