using Coordinator.Client;
using Coordinator.Client.Machine;
using Coordinator.Contracts;
using Coordinator.Testing;

namespace Coordinator.Tests.Client;

/// <summary>
/// A client whose session holds as many locks as it may continues in another session. Locks, waits and keys of the first
/// session stay there for as long as they would have lasted.
/// </summary>
public sealed class DrainedSessionTests
{
    private readonly MachineHost _host = new();

    [Fact]
    public void A_full_session_is_ended_when_its_last_wait_and_lock_are_over()
    {
        var (_, waiting, first) = _host.StartAcquire(Timeout.InfiniteTimeSpan);
        Drain();
        Assert.Equal(8, Put().Command.SessionId);
        Assert.Empty(_host.Lost);

        EndWait(waiting, first);
        Assert.Equal(7, _host.Take(Command.OperationOneofCase.EndSession).Command.SessionId);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_session_that_keys_are_bound_to_lasts_as_long_as_the_client(bool isTransacted)
    {
        var (_, waiting, first) = _host.StartAcquire(Timeout.InfiniteTimeSpan);
        Assert.Equal(7, Put(isBound: true, isTransacted).Command.SessionId);
        Drain();
        EndWait(waiting, first);
        Assert.Empty(_host.Sent);

        _host.Pass(MachineHost.Validity / 3);
        Assert.Equal([7, 8], _host.Sent.Select(frame => frame.KeepAlive.SessionId).Order());
        _host.Sent.Clear();
        _host.Shutdown();
        Assert.Equal([7, 8], _host.Sent.Select(frame => frame.Command.SessionId).Order());
        Assert.All(_host.Sent, frame => Assert.NotNull(frame.Command.EndSession));
    }

    [Fact]
    public void Further_keys_are_bound_to_the_same_session_so_that_there_are_never_many()
    {
        _host.StartAcquire(Timeout.InfiniteTimeSpan);
        Put(isBound: true);
        Drain();
        Assert.Equal(7, Put(isBound: true).Command.SessionId);
        Assert.Equal(8, Put().Command.SessionId);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Who_enters_a_lock_once_more_does_so_in_the_session_that_holds_it(bool isShared)
    {
        AcquireRequest request = new() { Names = ["a"], IsShared = isShared, IsReentrant = !isShared };
        _host.StartAcquire(Timeout.InfiniteTimeSpan);
        Assert.Equal(7, Acquire(request));
        Drain();

        Assert.Equal(7, Acquire(request));
        Assert.Equal(8, Acquire(request with { Names = ["b"] }));
    }

    [Fact]
    public void Readers_enter_a_lock_in_its_session_however_many_requests_that_session_has_open()
    {
        AcquireRequest read = new() { Names = ["a"], IsShared = true };
        _host.StartAcquire(TimeSpan.Zero);
        Acquire(read);
        Drain();
        for (int i = 0; i < 1000; i++)
            Assert.Equal(7, Acquire(read));
        Assert.Empty(_host.LostHoldings);
    }

    [Fact]
    public void A_lock_that_its_session_has_no_room_for_is_held_in_the_next()
    {
        _host.AcquireNow("first");
        object caller = _host.Submit(new AcquireOperation("b", TimeSpan.Zero));
        _host.Answer(_host.Take(Command.OperationOneofCase.AcquireLock), ErrorCode.TooManyHoldings);
        _host.Answer(_host.Take(Command.OperationOneofCase.CreateSession), new CommandResult { Outcome = Outcome.Done, SessionId = 8 });
        ClientFrame again = _host.Take(Command.OperationOneofCase.AcquireLock);
        Assert.Equal(8, again.Command.SessionId);
        _host.Answer(again, Outcome.Granted, 50);

        Assert.IsType<Completion.Acquired>(_host.Completed[caller]);
        Assert.Empty(_host.Lost);
        Assert.Equal(8, Put().Command.SessionId);
    }

    [Fact]
    public void Where_no_other_session_is_granted_the_full_one_serves_for_the_rest()
    {
        _host.AcquireNow("first");
        object caller = _host.Submit(new AcquireOperation("b", TimeSpan.Zero));
        _host.Answer(_host.Take(Command.OperationOneofCase.AcquireLock), ErrorCode.TooManyHoldings);
        _host.Submit(MakePut());
        _host.Answer(_host.Take(Command.OperationOneofCase.CreateSession), ErrorCode.TooManySessions);

        Assert.Equal(ErrorCode.TooManySessions, Assert.IsType<Completion.Refused>(_host.Completed[caller]).Code);
        Assert.Equal(7, _host.Take(Command.OperationOneofCase.PutConfig).Command.SessionId);
        Assert.Equal(7, Acquire(new AcquireRequest { Names = ["c"] }));
    }

    [Fact]
    public async Task A_client_holds_more_locks_than_a_session_may()
    {
        await using TestCluster cluster = new();
        CoordinatorClient client = cluster.CreateClient();
        List<LockHandle> held = [];
        for (int i = 0; i < 1100; i++)
            held.Add(await client.Locks.AcquireAsync($"a/{i}"));

        Assert.Equal(2, held.DistinctBy(handle => handle.SessionId).Count());
        Assert.All(held, handle => Assert.True(handle.IsHeld));
    }

    /// <summary>Reports session 7 as full, so that session 8 takes over.</summary>
    private void Drain()
    {
        _host.Submit(new AcquireOperation("one too many", TimeSpan.Zero));
        _host.Answer(_host.Take(Command.OperationOneofCase.AcquireLock), ErrorCode.TooManyHoldings);
        _host.Answer(_host.Take(Command.OperationOneofCase.CreateSession), new CommandResult { Outcome = Outcome.Done, SessionId = 8 });
        _host.Answer(_host.Take(Command.OperationOneofCase.AcquireLock), ErrorCode.LockNotAcquired);
    }

    private void EndWait(object waiting, ClientFrame acquire)
    {
        _host.Answer(acquire, Outcome.Granted, 42);
        Holding holding = Assert.IsType<Completion.Acquired>(_host.Completed[waiting]).Holding;
        _host.Submit(new ReleaseOperation(holding));
        _host.Answer(_host.Take(Command.OperationOneofCase.ReleaseLock), Outcome.Released);
    }

    /// <returns>The session that it is held in; each has a token of its own.</returns>
    private long Acquire(AcquireRequest request)
    {
        object caller = _host.Submit(new AcquireOperation(request, TimeSpan.FromSeconds(5)));
        ClientFrame frame = _host.Take(Command.OperationOneofCase.AcquireLock);
        long session = frame.Command.SessionId;
        _host.Answer(frame, Outcome.Granted, token: session);
        Assert.IsType<Completion.Acquired>(_host.Completed[caller]);
        return session;
    }

    private ClientFrame Put(bool isBound = false, bool isTransacted = false)
    {
        _host.Submit(MakePut(isBound, isTransacted));
        ClientFrame frame = _host.Take();
        _host.Answer(frame, Outcome.Done);
        return frame;
    }

    private static WriteOperation MakePut(bool isBound = false, bool isTransacted = false)
    {
        PutConfig put = new() { Key = "k", BindSession = isBound };
        return new WriteOperation(isTransacted
            ? new Command { Transaction = new Transaction { Else = { new ConfigOperation { Put = put } } } }
            : new Command { PutConfig = put });
    }
}
