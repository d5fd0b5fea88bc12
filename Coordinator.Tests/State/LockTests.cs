using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class LockTests
{
    private readonly StateGroup _group = new();
    private readonly long _a;
    private readonly long _b;
    private readonly long _c;

    public LockTests()
    {
        _a = _group.Create(ttl: 60 * StateGroup.Second);
        _b = _group.Create(ttl: 60 * StateGroup.Second);
        _c = _group.Create(ttl: 60 * StateGroup.Second);
    }

    [Fact]
    public void A_free_lock_is_granted_immediately_with_the_log_index_as_its_fencing_token()
    {
        ApplyResult result = _group.Acquire(_a, "x");

        StateGroup.IsGranted(result, _group.LastIndex);
        Assert.Equal(_a, _group.HolderOf("x"));
        Assert.Empty(_group.Effects.WaitsEnded);
    }

    [Fact]
    public void An_acquire_request_without_a_wait_time_fails_on_a_held_lock_and_is_not_queued()
    {
        _group.Acquire(_a, "x");

        ApplyResult result = _group.Acquire(_b, "x", wait: 0);

        StateGroup.IsRejected(result, ErrorCode.LockNotAcquired);
        Assert.Equal(Outcome.NotAcquired, result.Result.Outcome);
        Assert.Empty(_group.Lock("x")!.Waiters);
    }

    [Fact]
    public void Waiters_are_granted_in_log_order_with_increasing_tokens()
    {
        long first = _group.Acquire(_a, "x").Result.Token;
        StateGroup.IsQueued(_group.Acquire(_b, "x", StateGroup.Unbounded), _group.LastIndex);
        long waitOfB = _group.LastIndex;
        StateGroup.IsQueued(_group.Acquire(_c, "x", 30 * StateGroup.Second), _group.LastIndex);
        long waitOfC = _group.LastIndex;

        ApplyResult released = _group.Release(_a, "x", first);
        Assert.Equal((Outcome.Released, first), (released.Result.Outcome, released.Result.Token));
        _group.WaitEnded(waitOfB, Outcome.Granted, _group.LastIndex);
        Assert.Equal(_b, _group.HolderOf("x"));

        _group.Release(_b, "x");
        _group.WaitEnded(waitOfC, Outcome.Granted, _group.LastIndex);
        Assert.Equal(_c, _group.HolderOf("x"));
    }

    [Fact]
    public void A_bounded_wait_ends_at_its_deadline_in_log_time()
    {
        _group.Acquire(_a, "x");
        _group.Acquire(_b, "x", wait: 5 * StateGroup.Second, stamp: 1 * StateGroup.Second);
        long wait = _group.LastIndex;
        Assert.Equal(6 * StateGroup.Second, _group.State.NextDueUs);

        _group.Advance(6 * StateGroup.Second - 1);
        Assert.Empty(_group.Effects.WaitsEnded);

        _group.Advance(6 * StateGroup.Second);
        _group.WaitEnded(wait, Outcome.NotAcquired, error: ErrorCode.LockNotAcquired);
        Assert.Empty(_group.Lock("x")!.Waiters);
    }

    [Fact]
    public void An_unbounded_wait_has_no_deadline()
    {
        _group.Acquire(_a, "x");
        long due = _group.State.NextDueUs;

        _group.Acquire(_b, "x", StateGroup.Unbounded);

        Assert.Equal(due, _group.State.NextDueUs);
    }

    [Fact]
    public void A_waiting_request_does_not_time_out_after_it_was_granted()
    {
        _group.Acquire(_a, "x");
        _group.Acquire(_b, "x", wait: 5 * StateGroup.Second);
        _group.Release(_a, "x");

        _group.Advance(6 * StateGroup.Second);

        Assert.Empty(_group.Effects.WaitsEnded);
        Assert.Equal(_b, _group.HolderOf("x"));
    }

    [Fact]
    public void A_second_acquire_request_by_the_holder_is_rejected_with_its_current_token()
    {
        long token = _group.Acquire(_a, "x").Result.Token;

        ApplyResult again = _group.Acquire(_a, "x", StateGroup.Unbounded);

        StateGroup.IsRejected(again, ErrorCode.LockAlreadyHeld);
        Assert.Equal(token, again.Result.Token);
    }

    [Fact]
    public void A_second_wait_of_a_session_for_the_same_lock_is_rejected_without_a_token()
    {
        _group.Acquire(_a, "x");
        _group.Acquire(_b, "x", StateGroup.Unbounded, request: 1);

        ApplyResult again = _group.Acquire(_b, "x", StateGroup.Unbounded, request: 2);

        StateGroup.IsRejected(again, ErrorCode.LockAlreadyHeld);
        Assert.Equal(0, again.Result.Token);
        Assert.Contains("already waiting", again.Message, StringComparison.Ordinal);
        Assert.Single(_group.Lock("x")!.Waiters);
    }

    [Theory]
    [InlineData("x", 1)]
    [InlineData("y", 0)]
    public void A_release_with_the_wrong_token_or_of_a_free_lock_is_rejected(string name, long token)
    {
        _group.Acquire(_a, "x");

        StateGroup.IsRejected(_group.Release(_a, name, token), ErrorCode.LockNotHeld);
        Assert.Equal(_a, _group.HolderOf("x"));
    }

    [Fact]
    public void A_release_by_another_session_is_rejected_even_with_the_correct_token()
    {
        long token = _group.Acquire(_a, "x").Result.Token;
        _group.Acquire(_b, "x", StateGroup.Unbounded);

        StateGroup.IsRejected(_group.Release(_b, "x", token), ErrorCode.LockNotHeld);
        Assert.Equal(_a, _group.HolderOf("x"));
    }

    [Fact]
    public void An_old_token_does_not_release_a_later_grant_of_the_same_session()
    {
        long old = _group.Acquire(_a, "x").Result.Token;
        _group.Release(_a, "x");
        _group.Acquire(_a, "x");

        StateGroup.IsRejected(_group.Release(_a, "x", old), ErrorCode.LockNotHeld);
    }

    [Fact]
    public void A_released_lock_without_waiters_is_removed_from_the_state()
    {
        _group.Acquire(_a, "x");
        _group.Release(_a, "x");

        Assert.Null(_group.Lock("x"));
        StateGroup.IsGranted(_group.Acquire(_b, "x"), _group.LastIndex);
    }

    [Fact]
    public void Ending_a_session_ends_its_waits_and_grants_its_locks_to_waiters()
    {
        _group.Acquire(_a, "x");
        _group.Acquire(_c, "y");
        _group.Acquire(_b, "x", StateGroup.Unbounded);
        long waitOfB = _group.LastIndex;
        _group.Acquire(_a, "y", StateGroup.Unbounded);
        long waitOfA = _group.LastIndex;

        _group.End(_a);

        Assert.Equal(2, _group.Effects.WaitsEnded.Count);
        Assert.Equal(
            (waitOfA, ErrorCode.SessionNotFound),
            (_group.Effects.WaitsEnded[0].EntryIndex, _group.Effects.WaitsEnded[0].Result.Error));
        Assert.Equal(
            (waitOfB, Outcome.Granted, _group.LastIndex),
            (_group.Effects.WaitsEnded[1].EntryIndex, _group.Effects.WaitsEnded[1].Result.Outcome,
                _group.Effects.WaitsEnded[1].Result.Token));
        Assert.Empty(_group.Lock("y")!.Waiters);
    }

    [Fact]
    public void The_locks_of_an_ended_session_are_granted_in_name_order_regardless_of_grant_order()
    {
        foreach (string name in (string[])["m", "z", "a"])
            _group.Acquire(_a, name);
        foreach (string name in (string[])["z", "a", "m"])
            _group.Acquire(_b, name, StateGroup.Unbounded, request: name[0]);

        _group.End(_a);

        Assert.Equal(['a', 'm', 'z'], _group.Effects.WaitsEnded.Select(ended => (char)ended.RequestId));
    }

    [Fact]
    public void A_waiter_does_not_get_the_lock_if_one_log_entry_expires_both_the_waiter_and_the_holder()
    {
        long holder = _group.Create(ttl: 1 * StateGroup.Second);
        long waiter = _group.Create(ttl: 2 * StateGroup.Second);
        _group.Acquire(holder, "x");
        _group.Acquire(waiter, "x", StateGroup.Unbounded);
        _group.Acquire(_a, "x", StateGroup.Unbounded);

        _group.Advance(2 * StateGroup.Second);

        Assert.Equal(_a, _group.HolderOf("x"));
        Assert.Equal([ErrorCode.SessionNotFound, ErrorCode.Ok], _group.Effects.WaitsEnded.Select(e => e.Result.Error));
    }

    [Fact]
    public void A_waiter_does_not_get_the_lock_if_its_wait_times_out_just_as_the_holder_expires()
    {
        long holder = _group.Create(ttl: 1 * StateGroup.Second);
        _group.Acquire(holder, "x");
        _group.Acquire(_b, "x", wait: 1 * StateGroup.Second);
        long wait = _group.LastIndex;

        _group.Advance(1 * StateGroup.Second);

        _group.WaitEnded(wait, Outcome.NotAcquired, error: ErrorCode.LockNotAcquired);
        Assert.Null(_group.Lock("x"));
    }

    [Fact]
    public void A_request_that_arrives_just_as_the_holder_expires_does_not_overtake_waiters()
    {
        long holder = _group.Create(ttl: 1 * StateGroup.Second);
        _group.Acquire(holder, "x");
        _group.Acquire(_b, "x", StateGroup.Unbounded);
        long wait = _group.LastIndex;

        ApplyResult tried = _group.Acquire(_c, "x", wait: 0, stamp: 1 * StateGroup.Second);

        StateGroup.IsRejected(tried, ErrorCode.LockNotAcquired);
        _group.WaitEnded(wait, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void A_request_that_arrives_just_as_the_holder_expires_gets_the_lock_if_there_are_no_waiters()
    {
        long holder = _group.Create(ttl: 1 * StateGroup.Second);
        _group.Acquire(holder, "x");

        StateGroup.IsGranted(_group.Acquire(_c, "x", stamp: 1 * StateGroup.Second), _group.LastIndex);
        Assert.Equal(_c, _group.HolderOf("x"));
    }

    [Fact]
    public void One_log_entry_grants_a_lock_at_most_once()
    {
        // A single log entry has two effects here. Its timestamp makes the holder's session expire. Its command
        // cancels the first waiter and releases the lock if that waiter holds it. If the lock were granted between
        // these two steps, sessions b and c would both get the same token (safety rule 18).
        long holder = _group.Create(ttl: 1 * StateGroup.Second);
        _group.Acquire(holder, "x");
        _group.Acquire(_b, "x", StateGroup.Unbounded, request: 1);
        long waitOfB = _group.LastIndex;
        _group.Acquire(_c, "x", StateGroup.Unbounded);
        long waitOfC = _group.LastIndex;

        StateGroup.IsCancelled(_group.Cancel(_b, target: 1, release: true, stamp: 1 * StateGroup.Second));

        Assert.Equal(
            [(waitOfB, Outcome.Cancelled, 0L), (waitOfC, Outcome.Granted, _group.LastIndex)],
            _group.Effects.WaitsEnded.Select(e => (e.EntryIndex, e.Result.Outcome, e.Result.Token)));
    }
}
