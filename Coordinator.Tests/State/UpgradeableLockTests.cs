using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>Tests upgradeable read locks, where one reader has the exclusive right to upgrade.</summary>
public sealed class UpgradeableLockTests
{
    private readonly StateGroup _group = new();
    private readonly long _a;
    private readonly long _b;
    private readonly long _c;

    public UpgradeableLockTests()
    {
        _a = _group.Create(ttl: 60 * StateGroup.Second);
        _b = _group.Create(ttl: 60 * StateGroup.Second);
        _c = _group.Create(ttl: 60 * StateGroup.Second);
    }

    [Fact]
    public void An_upgradeable_lock_coexists_with_readers_but_not_with_another_upgradeable_lock()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        Assert.Equal(Outcome.Granted, _group.Acquire(_b, Upgradeable("x")).Result.Outcome);
        StateGroup.IsRejected(_group.Acquire(_c, Upgradeable("x")), ErrorCode.LockNotAcquired);

        Assert.Equal(Outcome.Granted, _group.Acquire(_c, StateGroup.Shared("x")).Result.Outcome);
        Assert.Equal([false, true, false], _group.Lock("x")!.Holders.Select(holder => holder.Upgradeable));
        Assert.DoesNotContain(_group.Lock("x")!.Holders, holder => !holder.Shared);

        _group.Release(_c, "x");
        _group.Acquire(_c, Upgradeable("x", StateGroup.Unbounded));
        long wait = _group.LastIndex;
        Assert.True(Assert.Single(_group.Lock("x")!.Waiters) is { Shared: true, Upgradeable: true, Upgrade: false });
        _group.Release(_b, "x");
        _group.WaitEnded(wait, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void A_lock_upgrade_is_granted_before_all_waiters_as_soon_as_the_other_readers_have_released()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        long token = _group.Acquire(_b, Upgradeable("x")).Result.Token;
        _group.Acquire(_c, StateGroup.Exclusive("x", StateGroup.Unbounded));
        StateGroup.IsQueued(_group.Acquire(_b, StateGroup.Upgrade("x", StateGroup.Unbounded)), _group.LastIndex);
        long upgrade = _group.LastIndex;

        _group.Release(_a, "x");

        _group.WaitEnded(upgrade, Outcome.Granted, _group.LastIndex);
        Assert.True(_group.LastIndex > token);
        Assert.True(Assert.Single(_group.Lock("x")!.Holders) is { Shared: false, Upgradeable: false });
    }

    [Fact]
    public void A_plain_reader_can_upgrade_only_while_no_upgradeable_lock_is_held()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        _group.Acquire(_b, Upgradeable("x"));
        StateGroup.IsRejected(_group.Acquire(_a, StateGroup.Upgrade("x", StateGroup.Unbounded)), ErrorCode.UpgradeInProgress);

        _group.Release(_b, "x");
        Assert.Equal(Outcome.Granted, _group.Acquire(_a, StateGroup.Upgrade("x", StateGroup.Unbounded)).Result.Outcome);
    }

    [Fact]
    public void An_upgradeable_lock_is_not_granted_while_a_plain_reader_waits_to_upgrade()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        _group.Acquire(_b, StateGroup.Shared("x"));
        _group.Acquire(_a, StateGroup.Upgrade("x", StateGroup.Unbounded));

        StateGroup.IsQueued(_group.Acquire(_c, Upgradeable("x", StateGroup.Unbounded)), _group.LastIndex);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_lock_is_upgradeable_again_after_a_canceled_upgrade_or_a_downgrade(bool isCancelled)
    {
        _group.Acquire(_a, Upgradeable("x"));
        long upgraded = _group.Acquire(_a, StateGroup.Upgrade("x"), request: 2).Result.Token;
        StateGroup copy = _group.Copy();
        if (isCancelled)
            StateGroup.IsCancelled(copy.Cancel(_a, target: 2, release: true), upgraded);
        else
            copy.Apply(new Command { SessionId = _a, DowngradeLock = new DowngradeLock { Name = "x" } });

        Assert.True(Assert.Single(copy.Lock("x")!.Holders) is { Shared: true, Upgradeable: true });
        copy = copy.Copy();
        StateGroup.IsRejected(copy.Acquire(_b, Upgradeable("x")), ErrorCode.LockNotAcquired);
        Assert.Equal(Outcome.Granted, copy.Acquire(_b, StateGroup.Shared("x")).Result.Outcome);
        StateGroup.IsRejected(copy.Acquire(_b, StateGroup.Upgrade("x")), ErrorCode.UpgradeInProgress);
    }

    [Fact]
    public void Releasing_an_upgradeable_lock_fails_its_pending_upgrade()
    {
        _group.Acquire(_a, StateGroup.Shared("x"));
        _group.Acquire(_b, Upgradeable("x"));
        _group.Acquire(_b, StateGroup.Upgrade("x", StateGroup.Unbounded));
        long upgrade = _group.LastIndex;
        _group.Release(_b, "x");
        _group.WaitEnded(upgrade, Outcome.None, error: ErrorCode.LockNotHeld);

        _group.Acquire(_b, Upgradeable("x"));
        _group.Acquire(_c, Upgradeable("x", StateGroup.Unbounded));
        long wait = _group.LastIndex;
        _group.End(_b);
        _group.WaitEnded(wait, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void An_upgradeable_holder_can_reenter_as_a_reader_but_a_reader_cannot_become_upgradeable()
    {
        long token = _group.Acquire(_a, Upgradeable("x")).Result.Token;
        CommandResult again = _group.Acquire(_a, new AcquireLock { Name = "x", Shared = true, Reentrant = true }).Result;
        Assert.Equal((token, 2), (again.Token, again.Holds));

        _group.Acquire(_b, StateGroup.Shared("x"));
        StateGroup.IsRejected(_group.Acquire(_b, Upgradeable("x", StateGroup.Unbounded)), ErrorCode.LockAlreadyHeld);
    }

    [Fact]
    public void Two_sessions_that_wait_for_each_others_upgradeable_locks_are_a_deadlock()
    {
        _group.Acquire(_a, Upgradeable("x"));
        _group.Acquire(_b, Upgradeable("y"));
        _group.Acquire(_a, Upgradeable("y", StateGroup.Unbounded));

        StateGroup.IsRejected(_group.Acquire(_b, Upgradeable("x", StateGroup.Unbounded)), ErrorCode.DeadlockDetected);
    }

    /// <summary>
    /// A group at an earlier feature level must behave like an older Coordinator version. That version ignores the
    /// unknown Upgradeable field and rejects the remaining request as invalid.
    /// </summary>
    [Fact]
    public void Group_at_an_earlier_feature_level_rejects_upgradeable_locks_exactly_like_an_older_version()
    {
        StateGroup old = AtLevelBefore();
        StateGroup older = AtLevelBefore();
        long session = old.Create();
        older.Create();
        AcquireLock asSeenThen = Upgradeable("x");
        asSeenThen.Upgradeable = false;

        StateGroup.IsRejected(old.Acquire(session, Upgradeable("x")), ErrorCode.InvalidRequest);
        StateGroup.IsRejected(older.Acquire(session, asSeenThen), ErrorCode.InvalidRequest);

        Assert.Equal(older.State.Hash, old.State.Hash);
        Assert.Equal(older.Snapshot(), old.Copy().Snapshot());
    }

    [Fact]
    public void The_UpgradeableLocks_feature_level_is_required_for_upgradeable_locks_but_not_for_plain_upgrades()
    {
        Assert.Equal(FeatureLevels.UpgradeableLocks, FeatureLevels.Required(new Command { AcquireLock = Upgradeable("x") }));
        Assert.Equal(FeatureLevels.First, FeatureLevels.Required(new Command { AcquireLock = StateGroup.Upgrade("x") }));
    }

    private static AcquireLock Upgradeable(string name, long wait = 0) =>
        new() { Name = name, Shared = true, Upgrade = true, Upgradeable = true, WaitUs = wait };

    private static StateGroup AtLevelBefore() => new(CoordinationState.Create(
        StateSettings.Default, StateGroup.Membership(), 1, new Term(1), featureLevel: FeatureLevels.UpgradeableLocks - 1));
}
