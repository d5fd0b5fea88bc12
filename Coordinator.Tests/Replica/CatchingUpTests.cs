using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Google.Protobuf;

namespace Coordinator.Tests.Replica;

public sealed class CatchingUpTests
{
    private static readonly PeerId Slow = new(3);

    /// <summary>
    /// While the leader sends a snapshot, it must retain the log entries that follow the snapshot. Otherwise, the
    /// follower would receive one snapshot after another for as long as the write load is high.
    /// </summary>
    [Fact]
    public void Leader_does_not_compact_entries_that_a_follower_needs_after_receiving_a_snapshot()
    {
        MachineUnderTest peer = Leader(new ReplicaOptions { SnapshotEntries = 50, TailEntries = 10 });
        // The slow follower's log is empty.
        Respond(peer, new Message { Type = MessageType.AppResp, Reject = true, Index = MachineUnderTest.FirstIndex - 1 });
        Snapshot sent = Assert.Single(peer.Sent, one => one.Message.Type == MessageType.Snap).Message.Snapshot!;
        Write(peer, 500);
        peer.Sent.Clear();

        Respond(peer, new Message { Type = MessageType.AppResp, Index = sent.Index });

        Assert.DoesNotContain(peer.Sent, one => one.Message.Type == MessageType.Snap);
        Message append = peer.Sent.First(one => one.To == Slow && one.Message.Type == MessageType.App).Message;
        Assert.Equal(sent.Index, append.Index);
        Assert.False(append.Entries.IsEmpty);

        // After the follower catches up, the log shrinks to its usual length.
        Respond(peer, new Message { Type = MessageType.AppResp, Index = peer.Machine.Raft.LastIndex });
        Write(peer, 100, andSlow: true);
        Assert.InRange(peer.Machine.Raft.LastIndex - peer.Machine.Raft.FirstIndex, 10, 80);
    }

    [Theory]
    [InlineData(20_000, 20_000, true)]
    [InlineData(30_000, 20_000, false)]
    [InlineData(20_000, 30_000, false)]
    public void Only_a_long_log_drops_the_entries_that_an_unresponsive_follower_lacks(int tailBytes, int snapshotBytes, bool drops)
    {
        MachineUnderTest peer = Leader(
            new ReplicaOptions { SnapshotEntries = 50, TailBytes = tailBytes, SnapshotBytes = snapshotBytes, SnapshotTimeoutUs = 1_000 });
        Write(peer, 60);
        peer.Turn(afterUs: 1_000);

        Store(peer, bytes: 25_000);

        Assert.Equal(MachineUnderTest.FirstIndex + (drops ? 50 : 0), peer.Machine.Raft.FirstIndex);
    }

    [Fact]
    public void A_long_log_keeps_the_entries_before_its_snapshot_until_a_responsive_follower_has_them()
    {
        MachineUnderTest peer = Leader(new ReplicaOptions { SnapshotEntries = 50, TailBytes = 20_000, SnapshotBytes = 20_000 });
        Write(peer, 20, andSlow: true);
        Write(peer, 40);

        Store(peer, bytes: 25_000);
        Assert.Equal(MachineUnderTest.FirstIndex, peer.Machine.Raft.FirstIndex);

        Respond(peer, new Message { Type = MessageType.AppResp, Index = peer.Machine.GetStatus().SnapshotIndex });
        Store(peer, bytes: 1);
        Assert.Equal(MachineUnderTest.FirstIndex + 50, peer.Machine.Raft.FirstIndex);
    }

    [Fact]
    public void The_entries_that_a_peer_loads_count_toward_a_long_log()
    {
        Entry[] log = [.. Enumerable.Range(1, 20).Select(index => new Entry(new Term(1), index, EntryType.Normal, new byte[1_000]))];
        var peer = new MachineUnderTest(
            MachineUnderTest.ThreeVoters, new ReplicaOptions { TailBytes = 5_000, SnapshotBytes = 5_000 }, stored: loaded => loaded with { Entries = log });

        peer.Turn();
        peer.WriteAll();

        Assert.Equal(MachineUnderTest.FirstIndex, peer.Machine.Raft.FirstIndex);
    }

    /// <summary>Stores a put without committing it, so that it causes no snapshot.</summary>
    private static void Store(MachineUnderTest peer, int bytes)
    {
        Command put = new() { PutConfig = new PutConfig { Key = "key", Value = ByteString.CopyFrom(new byte[bytes]) } };
        peer.Turn(machine => machine.Submit(MachineUnderTest.Ticket(put)));
        peer.WriteAll();
    }

    private static void Respond(MachineUnderTest peer, Message response) => peer.Receive(response with { From = Slow, Term = peer.Machine.Raft.Term });

    private static void Write(MachineUnderTest peer, int count, bool andSlow = false)
    {
        for (int i = 0; i < count; i++)
        {
            peer.Turn(machine => machine.Submit(MachineUnderTest.Put("key")));
            Settle(peer);
            if (andSlow)
                Respond(peer, new Message { Type = MessageType.AppResp, Index = peer.Machine.Raft.LastIndex });
        }
    }

    private static MachineUnderTest Leader(ReplicaOptions options)
    {
        var peer = new MachineUnderTest(MachineUnderTest.ThreeVoters, options);
        peer.Elect(voter: 2);
        Settle(peer);
        return peer;
    }

    /// <summary>Completes all writes, including snapshots, and has voter 2 acknowledge the log.</summary>
    private static void Settle(MachineUnderTest peer)
    {
        peer.WriteAll();
        peer.Receive(new Message { Type = MessageType.AppResp, From = new PeerId(2), Term = peer.Machine.Raft.Term, Index = peer.Machine.Raft.LastIndex });
        while (peer.Effects.WriteSnapshot is { } snapshot)
            peer.Turn(machine => machine.SnapshotWritten(snapshot.Epoch, snapshot.Id, snapshot.Source.Chunks().Sum(chunk => chunk.Length)));
        peer.WriteAll();
    }
}
