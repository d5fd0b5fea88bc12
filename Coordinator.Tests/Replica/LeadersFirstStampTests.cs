using Coordinator.Contracts;
using Coordinator.Raft;

namespace Coordinator.Tests.Replica;

/// <summary>
/// Verifies that a new leader writes a timestamp to the log. The timestamp records the log time that the leader learned
/// as a follower, which would otherwise be lost when the leader's term ends.
/// </summary>
public sealed class LeadersFirstStampTests
{
    private const long LastContactUs = 5_000_000;

    private readonly MachineUnderTest _peer = new(MachineUnderTest.ThreeVoters);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void New_leader_writes_a_timestamp_only_if_something_can_expire(bool hasSession)
    {
        Command command = hasSession
            ? new Command { CreateSession = new CreateSession { TtlUs = 20_000_000 } }
            : new Command { PutConfig = new PutConfig { Key = "a" } };
        long[] stamps = StampsAfter(LastContactUs, command);

        if (hasSession)
            Assert.InRange(Assert.Single(stamps), LastContactUs, LastContactUs + 1_000);
        else
            Assert.Empty(stamps);
    }

    /// <summary>
    /// The new leader's clock must continue from the timestamp of the keep-alive. Otherwise, the following leader would
    /// apply that keep-alive and start at a later time, and log time would advance faster than real time.
    /// </summary>
    [Fact]
    public void New_leader_continues_from_an_unapplied_keep_alive_in_its_log()
    {
        long[] stamps = StampsAfter(
            0,
            new Command { CreateSession = new CreateSession { TtlUs = 20_000_000 } },
            new Command { KeepAlive = new KeepAlive { AsOfUs = LastContactUs, SessionIds = { MachineUnderTest.FirstIndex } } });

        Assert.InRange(Assert.Single(stamps), LastContactUs, LastContactUs + 1_000);
    }

    /// <summary>
    /// The leader of an intermediate term had applied only the first log entry and did not know about the first
    /// keep-alive. That leader wrote the second keep-alive with its own clock, which showed an earlier time.
    /// </summary>
    [Fact]
    public void New_leader_continues_from_the_last_keep_alive_even_if_an_earlier_one_has_a_higher_timestamp()
    {
        const long LaterLeadersUs = LastContactUs / 5;
        long[] stamps = StampsAfter(
            0,
            new Command { CreateSession = new CreateSession { TtlUs = 2_000_000 } },
            new Command { KeepAlive = new KeepAlive { AsOfUs = LastContactUs, SessionIds = { MachineUnderTest.FirstIndex - 1 } } },
            new Command { KeepAlive = new KeepAlive { AsOfUs = LaterLeadersUs, SessionIds = { MachineUnderTest.FirstIndex } } });

        Assert.InRange(Assert.Single(stamps), LaterLeadersUs, LaterLeadersUs + 1_000);
    }

    /// <summary>
    /// Replicates the commands from another leader, elects this peer, and returns the timestamps that it writes. Only
    /// the first command is committed and has a timestamp.
    /// </summary>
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
