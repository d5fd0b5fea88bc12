using Coordinator.Client.Machine;
using Coordinator.Contracts;
using Coordinator.Replica.State;
using Coordinator.Tests.State;
using Google.Protobuf;

namespace Coordinator.Tests.Client;

/// <summary>Tests deadlock detection by running clients against the real coordination state.</summary>
public sealed class DeadlockTests
{
    private readonly StateGroup _group = new();
    private readonly ClientStateMachineHost _a = new(3, 4);
    private readonly ClientStateMachineHost _b = new(3, 4);
    private readonly ClientStateMachineHost _c = new(3, 4);
    private AcquireOperation? _last;
    private byte _sessions;

    [Fact]
    public void Deadlock_detection_rejects_the_acquire_request_that_would_cause_a_deadlock()
    {
        Hold(_a, "x", true);
        Hold(_b, "y", true);
        object first = Acquire(_a, "y", true);
        object second = Acquire(_b, "x", true);
        Assert.False(_a.Completed.ContainsKey(first));
        Assert.Equal(ErrorCode.DeadlockDetected, Assert.IsType<CallResult.Rejected>(_b.Completed[second]).Code);
    }

    [Fact]
    public void Without_deadlock_detection_the_callers_keep_waiting_and_the_cycle_is_logged()
    {
        Hold(_a, "x");
        Hold(_b, "y");
        Hold(_c, "z");
        object[] waiting = [Acquire(_a, "y"), Acquire(_b, "z"), Acquire(_c, "x")];
        PassLong(_c);
        ClientDiagnosticEvent.CycleFound found = Assert.Single(_c.Logged.OfType<ClientDiagnosticEvent.CycleFound>());
        long a = _a.Opened[0].Id;
        long b = _b.Opened[0].Id;
        Assert.Equal(
            $"This client is waiting for \"x\" behind session {a}, which is waiting for \"y\" behind session {b}, "
            + $"which is waiting for \"z\" behind this client.",
            found.Cycle);
        Assert.False(_c.Completed.ContainsKey(waiting[2]));
    }

    [Fact]
    public void A_long_wait_without_a_cycle_logs_no_deadlock_warning()
    {
        Hold(_a, "x");
        Hold(_b, "y");
        Acquire(_b, "x");
        PassLong(_b);
        Assert.Empty(_b.Logged.OfType<ClientDiagnosticEvent.CycleFound>());
        Assert.Empty(_b.Logged.OfType<ClientDiagnosticEvent.OwnHoldingAwaited>());
    }

    [Fact]
    public void Waiting_election_candidates_are_not_counted_as_part_of_a_deadlock_cycle()
    {
        Acquire(_a, "cleaner", kind: HoldingKind.Election);
        Acquire(_b, "reporter", kind: HoldingKind.Election);
        Acquire(_b, "x");
        Acquire(_a, "reporter", kind: HoldingKind.Election);
        Acquire(_b, "cleaner", kind: HoldingKind.Election);
        Acquire(_a, "x");
        PassLong(_a);
        PassLong(_b);
        Assert.Empty(_a.Logged.Concat(_b.Logged).OfType<ClientDiagnosticEvent.CycleFound>());
    }

    [Fact]
    public void A_cycle_through_a_killed_process_is_not_logged()
    {
        Hold(_a, "x");
        Hold(_b, "y");
        Acquire(_a, "y");
        Acquire(_b, "x");
        Pass(_b, _b.Options.LongWait);
        Assert.Equal(ErrorCode.Ok, _group.End(_a.Opened[0].Id).Result.Error);
        PassLong(_b);
        Assert.Empty(_b.Logged.OfType<ClientDiagnosticEvent.CycleFound>());
    }

    [Fact]
    public void A_waiter_that_is_only_ahead_in_the_queue_is_not_part_of_a_cycle()
    {
        Hold(_c, "x");
        Hold(_a, "y");
        Acquire(_b, "y");
        Acquire(_b, "x");
        Acquire(_a, "x");
        PassLong(_a);
        Assert.Empty(_a.Logged.OfType<ClientDiagnosticEvent.CycleFound>());
    }

    [Theory]
    [InlineData(1, true)]
    [InlineData(2, false)]
    public void A_wait_for_a_semaphore_is_part_of_a_cycle_only_if_no_other_holder_can_end_it(int limit, bool isCycle)
    {
        Acquire(_a, "leaders", kind: HoldingKind.Semaphore, limit: limit);
        if (limit == 2)
            Acquire(_c, "leaders", kind: HoldingKind.Semaphore, limit: limit);
        Hold(_b, "x");
        Acquire(_b, "leaders", kind: HoldingKind.Semaphore, limit: limit);
        Acquire(_a, "x");
        PassLong(_a);
        PassLong(_b);
        Assert.All([_a, _b], host => Assert.Equal(isCycle, host.Logged.OfType<ClientDiagnosticEvent.CycleFound>().Any()));
    }

    [Fact]
    public void Waiting_for_a_lock_held_by_the_same_client_is_reported_as_a_possible_deadlock()
    {
        Hold(_a, "x");
        object nested = Acquire(_a, "x");
        PassLong(_a);
        Assert.Equal("x", Assert.Single(_a.Logged.OfType<ClientDiagnosticEvent.OwnHoldingAwaited>()).Name);
        Assert.False(_a.Completed.ContainsKey(nested));
        _a.Cancel(_last!);

        object rejected = Acquire(_a, "x", true);
        Assert.Equal(ErrorCode.DeadlockDetected, Assert.IsType<CallResult.Rejected>(_a.Completed[rejected]).Code);
    }

    [Fact]
    public void A_wait_that_is_being_canceled_does_not_hide_a_request_for_an_own_lock()
    {
        ClientStateMachineHost host = new();
        host.AcquireNow("x");
        host.Cancel(host.StartAcquire(Timeout.InfiniteTimeSpan, "y").Operation);

        object caller = host.Submit(new AcquireOperation(new AcquireRequest { Names = ["x"], RejectsDeadlock = true }, Timeout.InfiniteTimeSpan));

        Assert.Equal(ErrorCode.DeadlockDetected, Assert.IsType<CallResult.Rejected>(host.Completed.GetValueOrDefault(caller)).Code);
    }

    private void Hold(ClientStateMachineHost host, string name, bool rejectsDeadlock = false) =>
        Assert.IsType<CallResult.Acquired>(host.Completed[Acquire(host, name, rejectsDeadlock)]);

    private object Acquire(ClientStateMachineHost host, string name, bool rejectsDeadlock = false, HoldingKind kind = HoldingKind.Lock, int limit = 0)
    {
        _last = new AcquireOperation(
            new AcquireRequest { Kind = kind, Names = [name], RejectsDeadlock = rejectsDeadlock, Limit = limit, Permits = Math.Min(limit, 1) },
            Timeout.InfiniteTimeSpan);
        object caller = host.Submit(_last);
        if (host.Opened.Count == 0)
            host.Connect();
        Serve(host);
        return caller;
    }

    /// <summary>Passes enough time for the client to find a cycle and to confirm it.</summary>
    private void PassLong(ClientStateMachineHost host) => Pass(host, host.Options.LongWait + 2 * host.Options.SessionTtl + TimeSpan.FromSeconds(1));

    private void Pass(ClientStateMachineHost host, TimeSpan time)
    {
        for (TimeSpan passed = TimeSpan.Zero; passed <= time; passed += TimeSpan.FromSeconds(1))
        {
            host.Pass(TimeSpan.FromSeconds(1));
            Serve(host);
        }
    }

    /// <summary>Responds to the frames that the client has sent.</summary>
    private void Serve(ClientStateMachineHost host)
    {
        while (host.Sent.TryDequeue(out ClientFrame? frame))
        {
            // Every test client numbers its session nonces from 1. Replace the nonce, because clients with the same
            // nonce would share a session.
            if (frame.Command?.CreateSession is { } create)
                create.Nonce = ByteString.CopyFrom([.. Enumerable.Repeat(++_sessions, 16)]);
            if (frame.KeepAlive is not null)
            {
                host.RespondToKeepAlive(frame);
            }
            else if (frame.Query is not null)
            {
                QueryAnswer response = StateQueries.Respond(_group.State, frame.Query, _group.State.LogTimeUs);
                host.Receive(new ServerFrame { CorrelationId = frame.CorrelationId, Query = response });
            }
            else if (_group.Apply(frame.Command).Result is { Outcome: not Outcome.Queued } result)
            {
                host.Respond(frame, result);
            }
        }
    }
}
