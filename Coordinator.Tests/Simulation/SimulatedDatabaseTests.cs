using Coordinator.Raft;
using Coordinator.Replica.Storage;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Invariants;
using Coordinator.Simulation.Storage;

namespace Coordinator.Tests.Simulation;

/// <summary>
/// Verifies that the simulated database accepts and rejects writes and activations like the real storage does (safety
/// rules 1 to 5 and 8).
/// </summary>
public sealed class SimulatedDatabaseTests
{
    private static readonly PeerKey Key = new(0, new PeerId(1));

    private readonly EventQueue _events = new();
    private readonly CoverageCounter _happenings = new();
    private readonly SimulatedDatabase _database;

    public SimulatedDatabaseTests()
    {
        _database = new SimulatedDatabase("1", _events, new Prng(1), new Trace(_events, null, false), _happenings)
        {
            Rejecting = InvariantSet.Rejecting,
        };
        var row = new SimulatedPeerRow
        {
            Key = Key,
            StorageId = Guid.Empty,
            HardState = new HardState(new Term(1), PeerId.None, 10),
            Pointer = new SnapshotPointer(0, 0, 10, new Term(1), 0, 0),
        };
        row.Chunks.Add((0, 0), default);
        _database.Bootstrap(row);
    }

    [Fact]
    public void Write_of_the_current_activation_commits()
    {
        Activate();
        Assert.Equal(WriteOutcome.Committed, Write(Entries(1, 1, 11, 12)));
        Assert.Equal(12, _database.Find(Key)!.LastIndex);
        Assert.Equal(WriteOutcome.Committed, Write(Entries(1, 2, 12, 13)));
        Assert.Equal([11L, 12, 13], _database.Find(Key)!.Log.Select(entry => entry.Index));
    }

    [Fact]
    public void Write_of_an_older_activation_is_fenced()
    {
        Activate();
        Activate();
        Assert.Equal(WriteOutcome.Fenced, Write(Entries(1, 1, 11)));
        Assert.Equal(10, _database.Find(Key)!.LastIndex);
    }

    [Fact]
    public void Repeated_write_is_fenced()
    {
        Activate();
        Assert.Equal(WriteOutcome.Committed, Write(Entries(1, 1, 11)));
        Assert.Equal(WriteOutcome.Fenced, Write(Entries(1, 1, 11)));
    }

    [Fact]
    public void Late_write_either_commits_before_the_reactivation_or_is_fenced_by_it()
    {
        Activate();
        _database.Faults = new StorageFaultProfile { UnknownLateChance = 1 };
        Assert.Equal(WriteOutcome.Unknown, Write(Entries(1, 1, 11), waitUs: 400));
        _database.Faults = StorageFaultProfile.None;
        StorageActivationResult? response = null;
        _database.Reactivate(Key, 1, 0, _database.NewMark(), [], given => response = given);
        _events.RunUntil(_events.NowUs + 10_000_000);
        LoadedPeer loaded = Assert.IsType<StorageActivationResult.Activated>(response).Peer;
        bool landedFirst = loaded.Entries.Count == 1;
        Assert.Equal(landedFirst ? 11 : 10, _database.Find(Key)!.LastIndex);
        Assert.Equal(1, _happenings[CoverageEvent.LateWriteLanded] + _happenings[CoverageEvent.LateWriteFenced]);
        Assert.Equal(landedFirst ? 1 : 0, _happenings[CoverageEvent.LateWriteLanded]);
    }

    [Fact]
    public void Write_skips_a_row_that_another_session_has_locked()
    {
        Activate();
        _database.LockRow(Key, 1_000_000);
        Assert.Equal(WriteOutcome.Busy, Write(Entries(1, 1, 11)));
    }

    [Fact]
    public void Activation_waits_for_a_write_in_progress_and_then_sees_the_written_entries()
    {
        Activate();
        WriteOutcome? outcome = null;
        StorageActivationResult? response = null;
        _database.Write(Entries(1, 1, 11), given => outcome = given);
        _events.RunUntil(_events.NowUs + 400);
        _database.Activate(Key, given => response = given);
        _events.RunUntil(_events.NowUs + 1_000_000);
        Assert.Equal(WriteOutcome.Committed, outcome);
        Assert.Single(Assert.IsType<StorageActivationResult.Activated>(response).Peer.Entries);
    }

    [Fact]
    public void Reactivation_distinguishes_its_own_unconfirmed_attempt_from_a_takeover_by_another_activation()
    {
        Activate();
        long mark = _database.NewMark();
        Assert.IsType<StorageActivationResult.Activated>(Reactivate(1, mark, []));
        Assert.IsType<StorageActivationResult.Activated>(Reactivate(1, _database.NewMark(), [mark]));
        Activate();
        Assert.Equal(4, Assert.IsType<StorageActivationResult.Superseded>(Reactivate(1, _database.NewMark(), [mark])).Epoch);
    }

    [Fact]
    public void Reactivation_detects_a_database_that_was_restored_from_a_backup_or_emptied()
    {
        Activate();
        _database.TakeBackup();
        Assert.Equal(WriteOutcome.Committed, Write(Entries(1, 1, 11)));
        _database.Restore();
        Assert.IsType<StorageActivationResult.RolledBack>(Reactivate(1, _database.NewMark(), [], acknowledged: 1));
        _database.Empty();
        Assert.IsType<StorageActivationResult.Missing>(Reactivate(1, _database.NewMark(), []));
        Assert.Equal(WriteOutcome.Missing, Write(Entries(1, 2, 12)));
    }

    [Fact]
    public void Voting_twice_in_a_term_or_truncating_committed_entries_violates_an_invariant()
    {
        Activate();
        Assert.Equal(WriteOutcome.Committed, Write(Entries(1, 1, 11) with { HardState = new HardState(new Term(2), new PeerId(2), 11) }));
        PeerWrite vote = Entries(1, 2) with { HardState = new HardState(new Term(2), new PeerId(3), 11) };
        Assert.Throws<InvariantViolationException>(() => Write(vote));
        PeerWrite cut = Entries(1, 2, 11) with { HardState = new HardState(new Term(2), new PeerId(2), 11) };
        Assert.Throws<InvariantViolationException>(() => Write(cut));
    }

    [Fact]
    public void Outage_rolls_back_uncommitted_writes()
    {
        Activate();
        WriteOutcome? outcome = null;
        _database.Write(Entries(1, 1, 11), given => outcome = given);
        _database.Stop();
        _events.RunUntil(_events.NowUs + 1_000_000);
        _database.Start();
        Assert.Equal(WriteOutcome.Unknown, outcome);
        Assert.Equal(10, _database.Find(Key)!.LastIndex);
    }

    private void Activate()
    {
        StorageActivationResult? response = null;
        _database.Activate(Key, given => response = given);
        _events.RunUntil(_events.NowUs + 1_000_000);
        Assert.IsType<StorageActivationResult.Activated>(response);
    }

    private StorageActivationResult? Reactivate(long epoch, long mark, long[] earlier, long acknowledged = 0)
    {
        StorageActivationResult? response = null;
        _database.Reactivate(Key, epoch, acknowledged, mark, earlier, given => response = given);
        _events.RunUntil(_events.NowUs + 1_000_000);
        return response;
    }

    private WriteOutcome? Write(PeerWrite write, long waitUs = 10_000_000)
    {
        WriteOutcome? outcome = null;
        _database.Write(write, given => outcome = given);
        _events.RunUntil(_events.NowUs + waitUs);
        return outcome;
    }

    private static PeerWrite Entries(long epoch, long writeSeq, params long[] indexes) => new()
    {
        Key = Key,
        Epoch = epoch,
        WriteSeq = writeSeq,
        HardState = new HardState(new Term(1), PeerId.None, 10),
        Entries = [.. indexes.Select(index => new Entry(new Term(1), index, EntryType.Normal, default))],
    };
}
