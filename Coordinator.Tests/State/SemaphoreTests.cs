using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class SemaphoreTests
{
    private readonly StateGroup _group = new();
    private readonly long _a;
    private readonly long _b;

    public SemaphoreTests()
    {
        _a = _group.Create(ttl: 60 * StateGroup.Second);
        _b = _group.Create(ttl: 60 * StateGroup.Second);
    }

    [Fact]
    public void Releasing_permits_that_have_expired_does_not_free_another_grant()
    {
        StateGroup group = new();
        long session = group.Create();
        group.Acquire(session, new AcquireLock(StateGroup.Permits("s", 1, of: 2)) { MaxHoldUs = StateGroup.Second }, request: 1);
        group.Acquire(session, StateGroup.Permits("s", 1, of: 2), request: 2);
        group.Advance(2 * StateGroup.Second);

        ReleaseLock late = new() { Kind = HoldingKind.Semaphore, Name = "s", AcquireRequestId = 1 };
        StateGroup.IsRejected(group.Apply(new Command { SessionId = session, ReleaseLock = late }), ErrorCode.LockNotHeld);

        Assert.Single(group.Info(HoldingKind.Semaphore, "s")!.Holders);
    }

    [Fact]
    public void Permits_are_granted_up_to_the_limit_and_one_more_is_rejected()
    {
        long first = _group.Acquire(_a, StateGroup.Permits("s", 2, of: 3)).Result.Token;
        CommandResult second = _group.Acquire(_b, StateGroup.Permits("s", 1, of: 3)).Result;
        Assert.Equal((Outcome.Granted, first), (second.Outcome, second.Floor));

        StateGroup.IsRejected(_group.Acquire(_b, StateGroup.Permits("s", 1, of: 3)), ErrorCode.LockNotAcquired);
    }

    [Fact]
    public void Small_request_does_not_overtake_a_larger_waiting_request()
    {
        _group.Acquire(_a, StateGroup.Permits("s", 2, of: 3));
        _group.Acquire(_b, StateGroup.Permits("s", 3, of: 3, StateGroup.Unbounded));
        long large = _group.LastIndex;
        long c = _group.Create();
        StateGroup.IsRejected(_group.Acquire(c, StateGroup.Permits("s", 1, of: 3)), ErrorCode.LockNotAcquired);
        _group.Acquire(c, StateGroup.Permits("s", 1, of: 3, StateGroup.Unbounded));

        ReleasePermits(_a);

        _group.WaitEnded(large, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void Different_limit_is_rejected_while_the_semaphore_is_in_use_and_accepted_afterward()
    {
        _group.Acquire(_a, StateGroup.Permits("s", 1, of: 3));
        StateGroup.IsRejected(_group.Acquire(_b, StateGroup.Permits("s", 1, of: 4)), ErrorCode.LimitMismatch);

        ReleasePermits(_a);

        StateGroup.IsGranted(_group.Acquire(_b, StateGroup.Permits("s", 4, of: 4)), _group.LastIndex);
    }

    [Fact]
    public void Session_that_acquired_a_semaphore_twice_must_specify_which_permits_to_release()
    {
        _group.Acquire(_a, StateGroup.Permits("s", 1, of: 4));
        _group.Acquire(_a, StateGroup.Permits("s", 2, of: 4));

        StateGroup.IsRejected(ReleasePermits(_a), ErrorCode.HoldingAmbiguous);
        Assert.Equal(Outcome.Released, ReleasePermits(_a, permits: 2).Result.Outcome);

        Assert.Equal(1, Assert.Single(_group.Info(HoldingKind.Semaphore, "s")!.Holders).Permits);
    }

    [Fact]
    public void Locks_semaphores_elections_and_leases_have_separate_namespaces()
    {
        _group.Acquire(_a, "n");

        StateGroup.IsGranted(_group.Acquire(_b, StateGroup.Permits("n", 1, of: 1)), _group.LastIndex);
        StateGroup.IsGranted(
            _group.Acquire(_b, new AcquireLock { Kind = HoldingKind.Election, Name = "n" }), _group.LastIndex);
        Assert.Equal(
            Outcome.Granted,
            _group.Apply(new Command { AcquireLease = new AcquireLease { Name = "n", TtlUs = StateGroup.Second } }).Result.Outcome);
    }

    [Theory]
    [InlineData(0, 1)]
    [InlineData(2, 1)]
    [InlineData(1, Limits.PermitsMax + 1)]
    [InlineData(-1, -1)]
    public void Invalid_permit_counts_are_rejected_with_InvalidPermits(int permits, int limit) =>
        StateGroup.IsRejected(_group.Acquire(_a, StateGroup.Permits("s", permits, limit)), ErrorCode.InvalidPermits);

    [Fact]
    public void Maximum_number_of_permits_can_be_granted() => StateGroup.IsGranted(
        _group.Acquire(_a, StateGroup.Permits("s", Limits.PermitsMax, Limits.PermitsMax)), _group.LastIndex);

    [Fact]
    public void Raising_the_limit_grants_waiting_requests()
    {
        _group.Acquire(_a, StateGroup.Permits("s", 2, of: 2));
        _group.Acquire(_b, StateGroup.Permits("s", 1, of: 2, StateGroup.Unbounded));
        long waiting = _group.LastIndex;

        Assert.Equal(Outcome.Done, SetLimit(3).Result.Outcome);

        _group.WaitEnded(waiting, Outcome.Granted, _group.LastIndex);
        StateGroup.IsRejected(_group.Acquire(_b, StateGroup.Permits("s", 1, of: 2)), ErrorCode.LimitMismatch);
        StateGroup.IsRejected(_group.Acquire(_b, StateGroup.Permits("s", 1, of: 3)), ErrorCode.LockNotAcquired);
    }

    [Fact]
    public void Lowering_the_limit_keeps_held_permits_and_fails_waiting_requests_that_exceed_the_new_limit()
    {
        _group.Acquire(_a, StateGroup.Permits("s", 1, of: 4));
        _group.Acquire(_a, StateGroup.Permits("s", 3, of: 4));
        _group.Acquire(_b, StateGroup.Permits("s", 3, of: 4, StateGroup.Unbounded));
        long tooMuch = _group.LastIndex;
        _group.Acquire(_b, StateGroup.Permits("s", 1, of: 4, StateGroup.Unbounded));
        long waiting = _group.LastIndex;

        SetLimit(2);

        Assert.Equal(ErrorCode.LimitMismatch, Assert.Single(_group.Effects.WaitsEnded, ended => ended.EntryIndex == tooMuch).Result.Error);
        Assert.Equal((2, 2, 1), _group.Copy().Info(HoldingKind.Semaphore, "s") is { } info ? (info.Limit, info.Holders.Count, info.Waiters.Count) : default);
        Assert.Equal(Outcome.Released, ReleasePermits(_a, permits: 3).Result.Outcome);
        _group.WaitEnded(waiting, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void Setting_the_limit_of_an_unused_semaphore_is_rejected() =>
        StateGroup.IsRejected(SetLimit(2), ErrorCode.LockNotFound);

    private ApplyResult SetLimit(int limit) =>
        _group.Apply(new Command { SetSemaphoreLimit = new SetSemaphoreLimit { Name = "s", Limit = limit } });

    private ApplyResult ReleasePermits(long session, int permits = 0) => _group.Apply(new Command
    {
        SessionId = session,
        ReleaseLock = new ReleaseLock { Kind = HoldingKind.Semaphore, Name = "s", Permits = permits },
    });
}
