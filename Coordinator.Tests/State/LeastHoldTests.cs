using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

/// <summary>
/// Tests the minimum hold time, which keeps a lock unavailable to later callers even after the holder has finished.
/// </summary>
public sealed class LeastHoldTests
{
    private const long Least = 10 * Group.Second;
    private readonly Group _group = new();
    private readonly long _a;
    private readonly long _b;

    public LeastHoldTests()
    {
        _a = _group.Create(ttl: 60 * Group.Second);
        _b = _group.Create(ttl: 60 * Group.Second);
    }

    [Fact]
    public void A_released_lock_is_not_granted_before_its_minimum_hold_time_ends()
    {
        _group.Acquire(_a, AtLeast("job"), stamp: Group.Second);
        _group.Release(_a, "job", stamp: 2 * Group.Second);
        Group.IsRejected(_group.Release(_a, "job"), ErrorCode.LockNotHeld);
        Assert.Equal(9 * Group.Second, _group.Lock("job")!.DelayUs);
        Group.IsRejected(_group.Acquire(_b, "job"), ErrorCode.LockNotAcquired);
        Group.IsRejected(_group.Acquire(_a, "job"), ErrorCode.LockNotAcquired);
        _group.Acquire(_b, "job", Group.Unbounded);
        long wait = _group.LastIndex;
        Group copy = _group.Copy();

        foreach (Group group in (Group[])[_group, copy])
        {
            group.Advance(11 * Group.Second - 1);
            Assert.Empty(group.Effects.WaitsEnded);
            group.Advance(11 * Group.Second);
            group.WaitEnded(wait, Outcome.Granted, group.LastIndex);
        }
    }

    [Fact]
    public void The_minimum_hold_time_still_applies_after_the_session_ends_or_the_maximum_hold_time_passes()
    {
        long dying = _group.Create(ttl: Group.Second);
        AcquireLock brief = AtLeast("brief");
        brief.MaxHoldUs = Group.Second;
        _group.Acquire(_a, brief);
        _group.Acquire(_b, AtLeast("ended"));
        _group.Acquire(dying, AtLeast("expired"));
        _group.End(_b);
        _group.Advance(2 * Group.Second);
        long next = _group.Create(ttl: 60 * Group.Second);

        string[] names = ["brief", "ended", "expired"];
        foreach (string name in names)
            Group.IsRejected(_group.Acquire(next, name), ErrorCode.LockNotAcquired);
        _group.Advance(Least);
        foreach (string name in names)
            Group.IsGranted(_group.Acquire(next, name), _group.LastIndex);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_downgraded_lock_admits_no_other_readers_before_its_minimum_hold_time_ends(bool isEnteredAgain)
    {
        _group.Acquire(_a, AtLeast("job"), request: 1);
        if (isEnteredAgain)
        {
            _group.Acquire(_a, new AcquireLock { Name = "job", Shared = true, Reentrant = true }, request: 2);
            _group.Apply(new Command { SessionId = _a, ReleaseLock = new ReleaseLock { Name = "job", AcquireRequestId = 1 } });
        }
        else
        {
            _group.Apply(new Command { SessionId = _a, DowngradeLock = new DowngradeLock { Name = "job" } });
        }
        AcquireLock read = new() { Name = "job", Shared = true };
        Group.IsRejected(_group.Acquire(_b, read), ErrorCode.LockNotAcquired);
        Group copy = _group.Copy();
        Group forced = _group.Copy();

        foreach (Group group in (Group[])[_group, copy])
        {
            group.Advance(Least - 1);
            Group.IsRejected(group.Acquire(_b, read), ErrorCode.LockNotAcquired);
            group.Advance(Least);
            Assert.Equal(Outcome.Granted, group.Acquire(_b, read).Result.Outcome);
        }
        forced.Apply(new Command { ForceRelease = new ForceRelease { Name = "job" }, Caller = "ops" });
        Group.IsGranted(forced.Acquire(_b, "job"), forced.LastIndex);
    }

    [Fact]
    public void A_lock_released_after_its_minimum_hold_time_is_free_immediately()
    {
        _group.Acquire(_a, AtLeast("job"));
        _group.Release(_a, "job", stamp: Least);
        Group.IsGranted(_group.Acquire(_b, "job"), _group.LastIndex);
    }

    [Fact]
    public void The_minimum_hold_time_does_not_apply_to_a_lock_that_is_canceled_or_released_unused()
    {
        _group.Acquire(_a, AtLeast("job"), request: 1);
        Group.IsCancelled(_group.Cancel(_a, target: 1, release: true), tokenGivenBack: _group.LastIndex - 1);
        Group.IsGranted(_group.Acquire(_b, AtLeast("job")), _group.LastIndex);

        _group.Apply(new Command { SessionId = _b, ReleaseLock = new ReleaseLock { Name = "job", Unused = true } });

        Group.IsGranted(_group.Acquire(_a, "job"), _group.LastIndex);
    }

    [Fact]
    public void A_forced_release_ends_the_minimum_hold_time_of_a_held_or_released_lock()
    {
        _group.Acquire(_a, AtLeast("job"));
        Assert.Equal(ErrorCode.Ok, Force("job").Result.Error);
        Group.IsGranted(_group.Acquire(_b, AtLeast("job")), _group.LastIndex);
        _group.Release(_b, "job");
        Group.IsRejected(_group.Apply(new Command { ForceRelease = new ForceRelease { Name = "job", Token = 7 } }), ErrorCode.LockNotFound);

        Assert.Equal(ErrorCode.Ok, Force("job").Result.Error);

        Group.IsRejected(Force("job"), ErrorCode.LockNotFound);
        Assert.Equal(_group.Snapshot(), _group.Copy().Snapshot());
        Group.IsGranted(_group.Acquire(_a, "job"), _group.LastIndex);
    }

    [Fact]
    public void The_minimum_hold_time_applies_to_all_locks_that_were_acquired_together()
    {
        AcquireLock both = AtLeast("a");
        both.Also.Add(new AlsoAcquire { Name = "b" });
        _group.Acquire(_a, both);
        _group.Release(_a, "a");
        _group.Release(_a, "b");
        Group.IsRejected(_group.Acquire(_b, "a"), ErrorCode.LockNotAcquired);
        Group.IsRejected(_group.Acquire(_b, "b"), ErrorCode.LockNotAcquired);
    }

    [Fact]
    [Trait("Category", "Slow")]
    public void The_number_of_released_locks_that_are_blocked_by_a_minimum_hold_time_is_limited()
    {
        for (int i = 0; i < LockTable.MaxDelayedResources; i++)
        {
            _group.Acquire(_a, AtLeast($"{i}"));
            _group.Release(_a, $"{i}");
        }

        foreach (Group group in (Group[])[_group, _group.Copy()])
        {
            Group.IsRejected(group.Acquire(_b, AtLeast("one more")), ErrorCode.ConfigurationFull);
            Group.IsRejected(group.Acquire(_b, AtLeast("0")), ErrorCode.LockNotAcquired);
            Group.IsGranted(group.Acquire(_b, "plain"), group.LastIndex);
            group.Advance(Least);
            Group.IsGranted(group.Acquire(_b, AtLeast("one more")), group.LastIndex);
        }
    }

    [Fact]
    public void A_group_below_the_required_feature_level_rejects_a_minimum_hold_time_like_older_versions()
    {
        Command acquire = new() { SessionId = 1, AcquireLock = AtLeast("job") };
        Assert.Equal(FeatureLevels.LeastHolds, FeatureLevels.Required(acquire));
        var group = new Group(CoordinationState.Create(
            StateSettings.Default, Group.Membership(), 1, new Term(1), featureLevel: FeatureLevels.HoldsApart));
        Group.IsRejected(group.Acquire(group.Create(), AtLeast("job")), ErrorCode.InvalidRequest);
    }

    [Fact]
    public void A_minimum_hold_time_in_a_backup_does_not_extend_the_grace_period_after_a_restore()
    {
        _group.Acquire(_a, AtLeast("job", 3600));
        _group.Release(_a, "job");
        Assert.InRange(StateContents.Of(_group.State).LongestHoldUs, 0, 61 * Group.Second);
    }

    private static AcquireLock AtLeast(string name, int seconds = 10) =>
        new() { Name = name, AtLeastUs = seconds * Group.Second, Value = CommandRules.HeldAtLeastValue };

    private ApplyResult Force(string name) =>
        _group.Apply(new Command { ForceRelease = new ForceRelease { Name = name, Reason = "once more" }, Caller = "ops" });
}
