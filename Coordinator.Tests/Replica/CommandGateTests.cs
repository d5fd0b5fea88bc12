using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;

namespace Coordinator.Tests.Replica;

/// <summary>Tests what a replica delays after a discontinuity of its database (safety rule 35).</summary>
public sealed class CommandGateTests
{
    private const long Second = 1_000_000;

    [Fact]
    public void A_command_that_waited_longer_than_its_timeout_is_executed_after_the_delay()
    {
        MachineUnderTest peer = new(new ConfState { Voters = [new(1)] });
        peer.Elect(voter: 0);
        peer.WriteAll();
        CommandTicket put = MachineUnderTest.Put("key");
        peer.Turn(machine => machine.RunVerified(epoch: 1, TimeSpan.FromSeconds(12)));
        peer.Turn(machine => machine.Submit(put));

        Pass(peer, seconds: 11);
        Assert.Empty(peer.Completed);
        Pass(peer, seconds: 2);

        Assert.Equal(ErrorCode.Ok, Assert.Single(peer.Completed).Response.Result.Error);
    }

    [Theory]
    [InlineData(1, 0)]
    [InlineData(2, 1)]
    public void A_follower_on_an_unconfirmed_run_stores_only_the_entries_of_a_newly_elected_leader(long leaderTerm, int stored)
    {
        MachineUnderTest peer = new(MachineUnderTest.ThreeVoters);
        peer.Turn(machine => machine.AwaitRunVerification());

        peer.Receive(new Message
        {
            Type = MessageType.App,
            From = new PeerId(2),
            Term = new Term(leaderTerm),
            Index = MachineUnderTest.FirstIndex - 1,
            LogTerm = new Term(1),
            Entries = [new Entry(new Term(leaderTerm), MachineUnderTest.FirstIndex, EntryType.Normal, default)],
        });

        Assert.Equal(stored, peer.Written.Count);
    }

    private static void Pass(MachineUnderTest peer, int seconds)
    {
        for (int turns = 0; turns < seconds * 10; turns++)
        {
            peer.Turn(afterUs: Second / 10);
            peer.WriteAll();
        }
    }
}
