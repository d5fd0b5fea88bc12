using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;

namespace Coordinator.Tests.Replica;

/// <summary>The time of day in the log is that of the leader's silo, the same for all who read it.</summary>
public sealed class LeadersTimeOfDayTests
{
    [Theory]
    [InlineData(FeatureLevels.TimesOfDay - 1, 7)]
    [InlineData(FeatureLevels.TimesOfDay, 1_797_905_580_000)]
    public void An_entry_tells_it_from_its_level_on_whatever_its_sender_has_said(int level, long expected)
    {
        var peer = new MachineUnderTest(new() { Voters = [new(1)] }, featureLevel: level) { UnixMs = 1_797_905_580_000 };
        peer.Elect(voter: 0);
        CommandTicket ticket = MachineUnderTest.Ticket(new Command { PutConfig = new PutConfig { Key = "a" }, UnixMs = 7 });
        peer.Turn(machine => machine.Submit(ticket));
        Entry entry = peer.Write!.Entries.Single(stored => !stored.Data.IsEmpty);
        Assert.Equal(expected, Command.Parser.ParseFrom(entry.Data.Span).UnixMs);
        // The next leader may get the same object, in the same process.
        Assert.Equal(7, ticket.Command.UnixMs);
        peer.WriteAll();

        // What another replica reads in the log is what this one has applied.
        Assert.Equal(ErrorCode.Ok, peer.Completed.Single(done => done.Ticket == ticket).Answer.Result.Error);
        Assert.Equal(level >= FeatureLevels.TimesOfDay ? expected : 0, peer.Machine.State.UnixMs);
    }
}
