using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>
/// Tests cached locks. A session keeps such a lock after the application has released it, until another session
/// requests it.
/// </summary>
public sealed class CachedLockTests
{
    private readonly StateGroup _group = new();
    private readonly long _a;
    private readonly long _b;
    private readonly long _c;

    public CachedLockTests()
    {
        _a = _group.Create(ttl: 60 * StateGroup.Second);
        _b = _group.Create(ttl: 60 * StateGroup.Second);
        _c = _group.Create(ttl: 60 * StateGroup.Second);
    }

    [Fact]
    public void The_first_waiter_triggers_one_release_request_and_is_granted_next()
    {
        long token = Keep(_a).Result.Token;
        Assert.Empty(_group.Effects.ReleasesRequested);

        ApplyResult wait = _group.Acquire(_b, "x", StateGroup.Unbounded);
        StateGroup.IsQueued(wait, _group.LastIndex);
        long waitOfB = _group.LastIndex;
        Assert.Equal([new ReleaseRequested(HoldingKind.Lock, "x", _a, token, "")], _group.Effects.ReleasesRequested);
        _group.Acquire(_c, "x", StateGroup.Unbounded);
        Assert.Empty(_group.Effects.ReleasesRequested);

        _group.Release(_a, "x", token);
        _group.WaitEnded(waitOfB, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void An_acquire_request_without_a_wait_time_still_waits_for_a_cached_lock_to_be_released()
    {
        Keep(_a, stamp: StateGroup.Second);
        StateGroup.IsQueued(_group.Acquire(_b, "x", wait: 0), _group.LastIndex);
        long tried = _group.LastIndex;
        _group.Release(_a, "x");
        _group.WaitEnded(tried, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void An_acquire_request_without_a_wait_time_fails_if_the_holder_of_a_cached_lock_does_not_respond()
    {
        Keep(_a, stamp: StateGroup.Second);
        StateGroup.IsQueued(_group.Acquire(_b, "x", wait: 0), _group.LastIndex);
        long tried = _group.LastIndex;
        _group.Advance((3 * StateGroup.Second / 2) - 1);
        Assert.Empty(_group.Effects.WaitsEnded);
        _group.Advance(3 * StateGroup.Second / 2);
        _group.WaitEnded(tried, Outcome.NotAcquired, error: ErrorCode.LockNotAcquired);
        StateGroup.IsRejected(_group.Acquire(_b, "x", wait: 0), ErrorCode.LockNotAcquired);
    }

    [Fact]
    public void A_lock_that_is_granted_while_others_wait_cannot_be_cached()
    {
        Keep(_a);
        _group.Acquire(_b, new AcquireLock { Name = "x", WaitUs = StateGroup.Unbounded, Concurrent = true, Kept = true });
        _group.Acquire(_c, "x", StateGroup.Unbounded);
        _group.Release(_a, "x");
        Assert.False(Assert.Single(_group.Effects.WaitsEnded).Result.Kept);
    }

    [Theory]
    [InlineData(true, 0, false)]
    [InlineData(false, 5, false)]
    [InlineData(false, 0, true)]
    public void Only_a_plain_exclusive_lock_can_be_cached(bool isShared, long maxHoldSeconds, bool isReentrant)
    {
        ApplyResult result = _group.Acquire(_a, new AcquireLock
        {
            Name = "x",
            Concurrent = true,
            Kept = true,
            Shared = isShared,
            MaxHoldUs = maxHoldSeconds * StateGroup.Second,
            Reentrant = isReentrant,
        });
        StateGroup.IsGranted(result, _group.LastIndex);
        Assert.False(result.Result.Kept);
    }

    [Fact]
    public void A_snapshot_preserves_that_a_lock_is_cached()
    {
        Keep(_a);
        StateGroup copy = _group.Copy();
        copy.Acquire(_b, "x", StateGroup.Unbounded);
        Assert.Single(copy.Effects.ReleasesRequested);
    }

    [Fact]
    public void A_repeated_acquire_request_gets_the_same_result_from_a_replica_loaded_from_a_snapshot()
    {
        var acquire = new AcquireLock { Name = "x", Concurrent = true, Kept = true };
        CommandResult first = _group.Acquire(_a, acquire, request: 1).Result;
        StateGroup copy = _group.Copy();
        Assert.True(first.Kept);
        Assert.Equal(first, _group.Acquire(_a, acquire, request: 1).Result);
        Assert.Equal(first, copy.Acquire(_a, acquire, request: 1).Result);
    }

    [Fact]
    public void A_group_at_an_earlier_feature_level_grants_the_lock_as_not_cached()
    {
        var old = new StateGroup(CoordinationState.Create(
            StateSettings.Default, StateGroup.Membership(), 1, new Term(1), featureLevel: FeatureLevels.LimitChanges));
        long session = old.Create();
        ApplyResult result = old.Acquire(session, new AcquireLock { Name = "x", Concurrent = true, Kept = true });
        StateGroup.IsGranted(result, old.LastIndex);
        Assert.False(result.Result.Kept);
        Assert.Equal(old.Snapshot(), old.Copy().Snapshot());
    }

    private ApplyResult Keep(long session, long stamp = 0)
    {
        ApplyResult result = _group.Acquire(session, new AcquireLock { Name = "x", Concurrent = true, Kept = true }, stamp: stamp);
        StateGroup.IsGranted(result, _group.LastIndex);
        Assert.True(result.Result.Kept);
        return result;
    }
}
