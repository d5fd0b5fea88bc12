using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Tests.Replica;

/// <summary>What a leader has heard of the time before it led outlives it.</summary>
public sealed class LeadersFirstStampTests
{
    private const long HeardUs = 5_000_000;

    private readonly MachineUnderTest _peer = new(MachineUnderTest.ThreeVoters);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_new_leader_writes_down_how_late_it_is_where_something_could_become_due(bool hasSession)
    {
        Command command = hasSession
            ? new Command { CreateSession = new CreateSession { TtlUs = 20_000_000 } }
            : new Command { PutConfig = new PutConfig { Key = "a" } };
        long[] stamps = StampsAfter(HeardUs, command);

        if (hasSession)
            Assert.InRange(Assert.Single(stamps), HeardUs, HeardUs + 1_000);
        else
            Assert.Empty(stamps);
    }

    /// <summary>Else the next leader, who has applied it, would begin later than real time allows.</summary>
    [Fact]
    public void It_goes_on_from_a_keep_alive_in_its_log_that_it_has_not_applied()
    {
        long[] stamps = StampsAfter(
            0,
            new Command { CreateSession = new CreateSession { TtlUs = 20_000_000 } },
            new Command { KeepAlive = new KeepAlive { AsOfUs = HeardUs, SessionIds = { MachineUnderTest.FirstIndex } } });

        Assert.InRange(Assert.Single(stamps), HeardUs, HeardUs + 1_000);
    }

    /// <summary>A leader in between, which had applied the first and knew nothing of it then, has kept the session alive by its own clock.</summary>
    [Fact]
    public void It_does_not_go_on_from_a_keep_alive_that_a_later_leader_has_begun_below()
    {
        const long LaterLeadersUs = HeardUs / 5;
        long[] stamps = StampsAfter(
            0,
            new Command { CreateSession = new CreateSession { TtlUs = 2_000_000 } },
            new Command { KeepAlive = new KeepAlive { AsOfUs = HeardUs, SessionIds = { MachineUnderTest.FirstIndex - 1 } } },
            new Command { KeepAlive = new KeepAlive { AsOfUs = LaterLeadersUs, SessionIds = { MachineUnderTest.FirstIndex } } });

        Assert.InRange(Assert.Single(stamps), LaterLeadersUs, LaterLeadersUs + 1_000);
    }

    /// <summary>What it writes when it leads, after another one has brought it these entries, of which the first is committed and stamped.</summary>
    private long[] StampsAfter(long clockUs, params Command[] commands)
    {
        Term term = _peer.Machine.Raft.Term;
        Message message = new()
        {
            Type = MessageType.App,
            From = new PeerId(3),
            Term = term,
            Index = MachineUnderTest.FirstIndex - 1,
            LogTerm = term,
            Entries =
            [
                .. commands.Select((command, i) => new Entry(
                    term, MachineUnderTest.FirstIndex + i, EntryType.Normal, MachineUnderTest.Ticket(command).Payload, i == 0 ? 1 : 0)),
            ],
            Commit = MachineUnderTest.FirstIndex,
        };
        _peer.Turn(machine => machine.Receive(_peer.From(message) with { ClockUs = clockUs }));
        _peer.WriteAll();
        _peer.Elect(voter: 2);
        _peer.WriteAll();

        EntrySlice entries = _peer.Machine.Raft.Entries(MachineUnderTest.FirstIndex + commands.Length, _peer.Machine.Raft.LastIndex + 1);
        return [.. Enumerable.Range(0, entries.Count).Select(i => entries[i].Stamp).Where(stamp => stamp > 0)];
    }
}
