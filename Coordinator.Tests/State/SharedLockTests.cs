using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class SharedLockTests
{
    private readonly StateGroup _group = new();
    private readonly long _a;
    private readonly long _b;
    private readonly long _c;

    public SharedLockTests()
    {
        _a = _group.Create(ttl: 60 * StateGroup.Second);
        _b = _group.Create(ttl: 60 * StateGroup.Second);
        _c = _group.Create(ttl: 60 * StateGroup.Second);
    }

    [Fact]
    public void Shared_holders_coexist_and_their_token_floor_is_the_lowest_token_still_held()
    {
        long first = _group.Acquire(_a, StateGroup.Shared("x")).Result.Token;

        CommandResult second = _group.Acquire(_b, StateGroup.Shared("x")).Result;

        Assert.Equal((Outcome.Granted, _group.LastIndex, first), (second.Outcome, second.Token, second.Floor));
        _group.Release(_a, "x");
        CommandResult third = _group.Acquire(_c, StateGroup.Shared("x")).Result;
        Assert.Equal((_group.LastIndex, second.Token), (third.Token, third.Floor));
    }

    [Fact]
    public void A_shared_request_never_passes_a_waiting_exclusive_request()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        _group.Acquire(_b, StateGroup.Exclusive("x", StateGroup.Unbounded));
        long exclusive = _group.LastIndex;

        StateGroup.IsRejected(_group.Acquire(_c, StateGroup.Shared("x")), ErrorCode.LockNotAcquired);
        StateGroup.IsQueued(_group.Acquire(_c, StateGroup.Shared("x", StateGroup.Unbounded)), _group.LastIndex);
        long shared = _group.LastIndex;

        _group.Release(_a, "x");
        _group.WaitEnded(exclusive, Outcome.Granted, _group.LastIndex);
        _group.Release(_b, "x");
        _group.WaitEnded(shared, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void Consecutive_shared_waiters_are_granted_by_one_entry_with_one_token()
    {
        _group.Acquire(_a, "x");
        _group.Acquire(_b, StateGroup.Shared("x", StateGroup.Unbounded));
        _group.Acquire(_c, StateGroup.Shared("x", StateGroup.Unbounded));

        _group.Release(_a, "x");

        Assert.Equal(
            [(Outcome.Granted, _group.LastIndex, _group.LastIndex), (Outcome.Granted, _group.LastIndex, _group.LastIndex)],
            _group.Effects.WaitsEnded.Select(e => (e.Result.Outcome, e.Result.Token, e.Result.Floor)));
    }

    [Fact]
    public void A_shared_request_that_arrives_just_as_the_holder_expires_is_granted_together_with_waiting_readers()
    {
        long dying = _group.Create(ttl: StateGroup.Second);
        _group.Acquire(dying, "x");
        _group.Acquire(_a, StateGroup.Shared("x", StateGroup.Unbounded));

        ApplyResult own = _group.Acquire(_b, StateGroup.Shared("x", StateGroup.Unbounded), stamp: 2 * StateGroup.Second);

        Assert.Equal((Outcome.Granted, _group.LastIndex, 0L), (own.Result.Outcome, own.Result.Token, own.WaitIndex));
        Assert.Equal(2, _group.Effects.WaitsEnded.Count);
    }

    [Fact]
    public void A_lock_upgrade_by_the_only_holder_is_granted_immediately_with_a_new_token()
    {
        long shared = _group.Acquire(_a, StateGroup.Shared("x")).Result.Token;
        _group.Acquire(_b, StateGroup.Exclusive("x", StateGroup.Unbounded));

        CommandResult upgraded = _group.Acquire(_a, StateGroup.Upgrade("x")).Result;

        Assert.Equal((Outcome.Granted, _group.LastIndex, _group.LastIndex), (upgraded.Outcome, upgraded.Token, upgraded.Floor));
        Assert.True(upgraded.Token > shared);
        Assert.False(Assert.Single(_group.Lock("x")!.Holders).Shared);
    }

    [Fact]
    public void A_second_lock_upgrade_fails_with_UpgradeInProgress_while_the_first_is_waiting()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        _group.Acquire(_b, StateGroup.Shared("x"));
        _group.Acquire(_c, StateGroup.Exclusive("x", StateGroup.Unbounded));
        _group.Acquire(_a, StateGroup.Upgrade("x", StateGroup.Unbounded));
        long upgrade = _group.LastIndex;

        StateGroup.IsRejected(_group.Acquire(_b, StateGroup.Upgrade("x", StateGroup.Unbounded)), ErrorCode.UpgradeInProgress);

        _group.Release(_b, "x");
        _group.WaitEnded(upgrade, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void Only_a_shared_holder_can_upgrade()
    {
        StateGroup.IsRejected(_group.Acquire(_a, StateGroup.Upgrade("x")), ErrorCode.LockNotHeld);
        long token = _group.Acquire(_a, "x").Result.Token;

        ApplyResult again = _group.Acquire(_a, StateGroup.Upgrade("x"));

        StateGroup.IsRejected(again, ErrorCode.LockAlreadyHeld);
        Assert.Equal(token, again.Result.Token);
    }

    [Fact]
    public void A_waiting_upgrade_fails_when_its_shared_lock_is_released()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        _group.Acquire(_b, StateGroup.Shared("x"));
        _group.Acquire(_a, StateGroup.Upgrade("x", StateGroup.Unbounded));
        long upgrade = _group.LastIndex;

        _group.Release(_a, "x");

        _group.WaitEnded(upgrade, Outcome.None, error: ErrorCode.LockNotHeld);
    }

    [Fact]
    public void Canceling_a_granted_upgrade_restores_the_shared_lock_with_its_old_token()
    {
        long shared = _group.Acquire(_a, StateGroup.Shared("x")).Result.Token;
        long upgraded = _group.Acquire(_a, StateGroup.Upgrade("x"), request: 2).Result.Token;

        StateGroup.IsCancelled(_group.Cancel(_a, target: 2, release: true), upgraded);
        StateGroup.IsCancelled(_group.Cancel(_a, target: 2, release: true), upgraded);

        Assert.True(Assert.Single(_group.Lock("x")!.Holders).Shared);
        Assert.Equal(Outcome.Released, _group.Release(_a, "x", shared).Result.Outcome);
        Assert.Null(_group.Lock("x"));
    }

    [Fact]
    public void A_downgrade_keeps_the_token_and_admits_shared_waiters()
    {
        long token = _group.Acquire(_a, "x").Result.Token;
        _group.Acquire(_b, StateGroup.Shared("x", StateGroup.Unbounded));
        long wait = _group.LastIndex;

        ApplyResult downgraded = Downgrade(_a, "x");

        Assert.Equal((Outcome.Done, token), (downgraded.Result.Outcome, downgraded.Result.Token));
        _group.WaitEnded(wait, Outcome.Granted, _group.LastIndex);
        Assert.Equal(token, _group.Effects.WaitsEnded[0].Result.Floor);
        StateGroup.IsRejected(Downgrade(_c, "x"), ErrorCode.LockNotHeld);
    }

    [Fact]
    public void Reentering_a_lock_requires_the_reentrant_flag_and_a_matching_release()
    {
        long token = _group.Acquire(_a, "x").Result.Token;
        StateGroup.IsRejected(_group.Acquire(_a, "x"), ErrorCode.LockAlreadyHeld);

        CommandResult again = _group.Acquire(_a, new AcquireLock { Name = "x", Reentrant = true }).Result;
        Assert.Equal((Outcome.Granted, token, 2), (again.Outcome, again.Token, again.Holds));

        Assert.Equal(1, _group.Release(_a, "x", token).Result.Holds);
        Assert.Equal(_a, _group.HolderOf("x"));
        Assert.Equal(0, _group.Release(_a, "x", token).Result.Holds);
        Assert.Null(_group.Lock("x"));
    }

    [Fact]
    public void Canceling_a_reentrant_acquire_request_twice_decrements_the_hold_count_only_once()
    {
        long token = _group.Acquire(_a, "x", request: 1).Result.Token;
        _group.Acquire(_a, new AcquireLock { Name = "x", Reentrant = true }, request: 2);

        StateGroup.IsCancelled(_group.Cancel(_a, target: 2, release: true), token);
        StateGroup.IsCancelled(_group.Cancel(_a, target: 2, release: true), token);

        Assert.Equal(1, Assert.Single(_group.Lock("x")!.Holders).Holds);
    }

    [Fact]
    public void A_shared_lock_cannot_be_reentered_exclusively()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));

        StateGroup.IsRejected(
            _group.Acquire(_a, new AcquireLock { Name = "x", Reentrant = true }), ErrorCode.LockAlreadyHeld);
    }

    private ApplyResult Downgrade(long session, string name) =>
        _group.Apply(new Command { SessionId = session, DowngradeLock = new DowngradeLock { Name = name } });
}
