using Coordinator.Raft;
using Coordinator.Replica;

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
