using Coordinator.Contracts;
using Coordinator.Peers;
using Coordinator.Raft;
using Coordinator.Replica;
using Google.Protobuf;

namespace Coordinator.Tests.Replica;

/// <summary>Tests a leader whose followers respond late.</summary>
public sealed class OverdueCommandTests
{
    private static readonly ReplicaOptions Options = new() { ConfigurationBytesMax = 1000, StorageBudgetElections = 0 };

    private readonly MachineUnderTest _peer = new(MachineUnderTest.ThreeVoters, Options);
    private readonly long _session;

    public OverdueCommandTests()
    {
        _peer.Elect(voter: 2);
        CommandTicket create = Submit(new Command { CreateSession = new CreateSession { TtlUs = 60_000_000 } });
        Acknowledge();
        _session = AnswerOf(create)!.SessionId;
    }

    [Fact]
    public void Caller_that_must_undo_an_acquire_receives_its_outcome_however_late()
    {
        CommandTicket told = Submit(Acquire("a"));
        CommandTicket undoing = Submit(Acquire("b"));
        _peer.Turn(_ => undoing.AwaitsDecision = true);
        Wait(Options.CommandTimeoutUs);
        Assert.Equal(ErrorCode.OutcomeUnknown, AnswerOf(told)!.Error);
        Assert.Null(AnswerOf(undoing));

        Acknowledge();
        Assert.Equal(Outcome.Granted, AnswerOf(undoing)!.Outcome);
    }

    [Fact]
    public void Retry_of_a_pending_put_is_not_rejected_when_the_configuration_has_since_filled_up()
    {
        Command put = new() { SessionId = _session, RequestId = 1, PutConfig = new PutConfig { Key = "mine", Value = ByteString.CopyFrom(new byte[10]) } };
        Command other = new() { PutConfig = new PutConfig { Key = "large", Value = ByteString.CopyFrom(new byte[1000]) } };
        CommandTicket filling = Submit(other);
        Acknowledge();
        Assert.Equal(ErrorCode.Ok, AnswerOf(filling)!.Error);
        Assert.Equal(ErrorCode.ConfigurationFull, AnswerOf(Submit(put))!.Error);

        Assert.Equal(ErrorCode.Ok, Do(new Command { DeleteConfig = new DeleteConfig { Key = "large" } }).Error);
        Submit(other);
        CommandTicket first = Submit(put);
        Wait(Options.CommandTimeoutUs);
        Assert.Equal(ErrorCode.OutcomeUnknown, AnswerOf(first)!.Error);
        CommandTicket again = Submit(put);
        Acknowledge();
        Assert.Equal((ErrorCode.Ok, 4), (AnswerOf(again)!.Error, AnswerOf(again)!.Revision));
    }

    [Fact]
    public void Waiter_on_a_replica_without_its_database_gets_OutcomeUnknown_once_the_group_moves_on()
    {
        CommandTicket create = Submit(new Command { CreateSession = new CreateSession { TtlUs = 60_000_000 } });
        Acknowledge();
        Assert.Equal(Outcome.Granted, Do(Acquire("a")).Outcome);
        CommandTicket waiting = Submit(new Command
        {
            SessionId = AnswerOf(create)!.SessionId,
            AcquireLock = new AcquireLock { Name = "a", WaitUs = CommandRules.UnboundedWait },
        });
        Acknowledge();
        _peer.Turn(machine => machine.Halt(ServiceState.Suspended, "suspended by the test"));
        long applied = _peer.Machine.GetStatus().AppliedIndex;

        // As long as the group commits nothing, the waiter misses nothing.
        Wait(2 * Options.CommandTimeoutUs, applied);
        Assert.Null(AnswerOf(waiting));
        // Most database outages are short, and the replica then learns what was committed.
        Wait(Options.CommandTimeoutUs / 2, applied + 1);
        Assert.Null(AnswerOf(waiting));
        Wait(Options.CommandTimeoutUs, applied + 1);
        Assert.Equal(ErrorCode.OutcomeUnknown, AnswerOf(waiting)!.Error);
    }

    [Fact]
    public async Task Unrepeatable_acquire_is_undone_when_it_is_granted_after_the_caller_got_OutcomeUnknown()
    {
        var undone = new TaskCompletionSource<Command>(TaskCreationOptions.RunContinuationsAsynchronously);
        var waiter = new GrantWaiter(
            group: 0,
            (command, _) =>
            {
                undone.TrySetResult(command);
                return Task.FromResult(new CommandAnswer { Result = new CommandResult { Outcome = Outcome.Cancelled } });
            },
            _ => { }, decisionTimeout: TimeSpan.FromMilliseconds(1), TimeProvider.System, CancellationToken.None);
        var acquire = new CommandFuture(Acquire("a"));
        _peer.Turn(machine => machine.Submit(acquire));
        Wait(Options.CommandTimeoutUs);
        Tell(acquire);
        CommandAnswer told = await waiter.WaitAsync(acquire.Command, acquire, null, TimeProvider.System.GetTimestamp(), CancellationToken.None)
            .WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal(ErrorCode.OutcomeUnknown, told.Result.Error);

        Acknowledge();
        Tell(acquire);
        Assert.Equal(Outcome.Granted, (await acquire.Answer).Result.Outcome);
        Command undoing = await undone.Task.WaitAsync(TimeSpan.FromSeconds(30));
        Assert.Equal((_session, (await acquire.Answer).Result.Token), (undoing.SessionId, undoing.CancelWait.EntryIndex));
        Assert.True(undoing.CancelWait.ReleaseIfGranted);
    }

    /// <summary>Completes the future if the machine has a response for it, as the peer's loop does.</summary>
    private void Tell(CommandFuture future)
    {
        if (_peer.Completed.SingleOrDefault(done => done.Ticket == future).Answer is { } answer)
            future.SetAnswer(answer);
    }

    private Command Acquire(string name) => new() { SessionId = _session, AcquireLock = new AcquireLock { Name = name } };

    private CommandResult Do(Command command)
    {
        CommandTicket ticket = Submit(command);
        Acknowledge();
        return AnswerOf(ticket)!;
    }

    private CommandTicket Submit(Command command)
    {
        CommandTicket ticket = MachineUnderTest.Ticket(command);
        _peer.Turn(machine => machine.Submit(ticket));
        return ticket;
    }

    private CommandResult? AnswerOf(CommandTicket ticket) =>
        _peer.Completed.SingleOrDefault(done => done.Ticket == ticket).Answer?.Result;

    /// <summary>Advances the time while the follower responds to heartbeats but stores no new entries.</summary>
    /// <param name="committed">The commit index that the follower reports.</param>
    private void Wait(long forUs, long committed = 0)
    {
        for (long passedUs = 0; passedUs <= forUs; passedUs += Options.TickUs)
        {
            var alive = new Message { Type = MessageType.HeartbeatResp, From = new PeerId(2), Term = _peer.Machine.Raft.Term };
            _peer.Turn(machine => machine.Receive(_peer.From(alive) with { CommitIndex = committed }), Options.TickUs);
        }
    }

    private void Acknowledge()
    {
        _peer.WriteAll();
        _peer.Receive(new Message
        {
            Type = MessageType.AppResp,
            From = new PeerId(2),
            Term = _peer.Machine.Raft.Term,
            Index = _peer.Machine.Raft.LastIndex,
        });
        _peer.WriteAll();
    }
}
