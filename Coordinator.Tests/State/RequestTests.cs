using Coordinator.Contracts;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class RequestTests
{
    private readonly StateGroup _group = new();
    private readonly long _a;
    private readonly long _b;

    public RequestTests()
    {
        _a = _group.Create(ttl: 60 * StateGroup.Second);
        _b = _group.Create(ttl: 60 * StateGroup.Second);
    }

    [Fact]
    public void Repeated_request_returns_the_stored_result_and_is_not_executed_again()
    {
        ApplyResult first = _group.Put("k", "1", _a, request: 1);
        _group.Put("k", "2");

        ApplyResult again = _group.Put("k", "1", _a, request: 1);

        Assert.Equal(first.Result, again.Result);
        Assert.Equal((1L, 1L), (again.Result.Revision, again.Result.Version));
        Assert.Equal(2, _group.State.Revision);
    }

    [Fact]
    public void Repeated_acquire_request_returns_the_same_token_even_after_the_lock_was_released()
    {
        long token = _group.Acquire(_a, "x", request: 1).Result.Token;
        _group.Release(_a, "x", request: 2);

        StateGroup.IsGranted(_group.Acquire(_a, "x", request: 1), token);
        Assert.Null(_group.Lock("x"));
    }

    [Fact]
    public void Repeat_of_a_rejected_request_is_rejected_the_same_way_although_the_state_has_changed()
    {
        _group.Acquire(_b, "x");
        StateGroup.IsRejected(_group.Acquire(_a, "x", request: 1), ErrorCode.LockNotAcquired);
        _group.Release(_b, "x");

        ApplyResult again = _group.Acquire(_a, "x", request: 1);

        StateGroup.IsRejected(again, ErrorCode.LockNotAcquired);
        Assert.Equal(Outcome.NotAcquired, again.Result.Outcome);
    }

    [Fact]
    public void Repeated_acquire_request_keeps_its_position_in_the_wait_queue()
    {
        _group.Acquire(_b, "x");
        _group.Acquire(_a, "x", StateGroup.Unbounded, request: 1);
        long wait = _group.LastIndex;

        StateGroup.IsQueued(_group.Acquire(_a, "x", StateGroup.Unbounded, request: 1), wait);
        Assert.Single(_group.Lock("x")!.Waiters);

        _group.Release(_b, "x");
        _group.WaitEnded(wait, Outcome.Granted, _group.LastIndex);
        long token = _group.LastIndex;
        StateGroup.IsGranted(_group.Acquire(_a, "x", StateGroup.Unbounded, request: 1), token);
    }

    [Fact]
    public void Repeated_acquire_request_is_granted_if_it_arrives_just_as_the_holder_expires()
    {
        long holder = _group.Create(ttl: 1 * StateGroup.Second);
        _group.Acquire(holder, "x");
        _group.Acquire(_a, "x", StateGroup.Unbounded, request: 1);
        long wait = _group.LastIndex;

        ApplyResult again = _group.Acquire(_a, "x", StateGroup.Unbounded, request: 1, stamp: 1 * StateGroup.Second);

        StateGroup.IsGranted(again, _group.LastIndex);
        _group.WaitEnded(wait, Outcome.Granted, _group.LastIndex);
    }

    [Fact]
    public void Repeat_of_an_acquire_request_that_timed_out_returns_LockNotAcquired()
    {
        _group.Acquire(_b, "x");
        _group.Acquire(_a, "x", 1 * StateGroup.Second, request: 1);
        _group.Advance(2 * StateGroup.Second);
        _group.Release(_b, "x");

        StateGroup.IsRejected(_group.Acquire(_a, "x", 1 * StateGroup.Second, request: 1), ErrorCode.LockNotAcquired);
    }

    [Fact]
    public void Request_id_below_AnsweredBelow_is_rejected_and_not_executed()
    {
        _group.Put("k", "1", _a, request: 1);
        _group.Put("k", "2", _a, request: 2, answeredBelow: 2);

        StateGroup.IsRejected(_group.Put("k", "1", _a, request: 1), ErrorCode.RequestIdStale);
        Assert.Equal(2, _group.State.Revision);
    }

    [Fact]
    public void AnsweredBelow_never_decreases()
    {
        _group.Put("k", "1", _a, request: 5, answeredBelow: 5);
        _group.Put("k", "2", _a, request: 6, answeredBelow: 1);

        StateGroup.IsRejected(_group.Put("k", "3", _a, request: 4), ErrorCode.RequestIdStale);
    }

    [Fact]
    public void Request_whose_AnsweredBelow_exceeds_its_own_id_is_stale()
    {
        StateGroup.IsRejected(_group.Put("k", "1", _a, request: 1, answeredBelow: 2), ErrorCode.RequestIdStale);
        Assert.Equal(0, _group.State.Revision);
    }

    [Fact]
    public void Request_ids_can_arrive_out_of_order()
    {
        foreach (long request in (long[])[7, 3, 5, 9, 1, 8])
            _group.Put($"k{request}", "v", _a, request);

        foreach (long request in (long[])[1, 3, 5, 7, 8, 9])
            _group.Put($"k{request}", "v", _a, request);

        Assert.Equal(6, _group.State.Revision);
    }

    [Fact]
    public void Request_id_reused_for_a_different_operation_or_key_is_rejected()
    {
        _group.Put("k", "1", _a, request: 1);

        StateGroup.IsRejected(_group.Put("l", "1", _a, request: 1), ErrorCode.RequestMismatch);
        StateGroup.IsRejected(_group.Delete("k", _a, request: 1), ErrorCode.RequestMismatch);
        StateGroup.IsRejected(_group.Cancel(_a, target: 2, request: 1), ErrorCode.RequestMismatch);
        StateGroup.IsRejected(_group.End(_a, request: 1), ErrorCode.RequestMismatch);
        Assert.True(_group.State.HasSession(_a));
    }

    [Fact]
    public void Request_ids_of_different_sessions_are_independent()
    {
        _group.Put("k", "1", _a, request: 1);

        Assert.Equal(2, _group.Put("l", "2", _b, request: 1).Result.Revision);
    }

    [Fact]
    public void Commands_without_a_request_id_are_not_deduplicated()
    {
        _group.Put("k", "1", _a);
        _group.Put("k", "1", _a);

        Assert.Equal(2, _group.State.Revision);
    }

    [Fact]
    public void Request_in_an_ended_session_is_rejected_and_not_executed()
    {
        _group.Put("k", "1", _a, request: 1);
        _group.End(_a);

        StateGroup.IsRejected(_group.Put("k", "1", _a, request: 1), ErrorCode.SessionNotFound);
        StateGroup.IsRejected(_group.Put("k", "1", _a), ErrorCode.SessionNotFound);
        Assert.Equal(1, _group.State.Revision);
    }

    [Fact]
    public void Malformed_request_is_rejected_and_does_not_change_the_state()
    {
        byte[] before = _group.SnapshotContents();

        StateGroup.IsRejected(_group.Acquire(_a, "x//y", request: 1), ErrorCode.InvalidName);
        StateGroup.IsRejected(_group.Acquire(_a, "x", wait: -2, request: 1), ErrorCode.InvalidWait);
        StateGroup.IsRejected(_group.Acquire(0, "x"), ErrorCode.InvalidRequest);
        StateGroup.IsRejected(_group.Apply(new Command()), ErrorCode.InvalidRequest);
        StateGroup.IsRejected(
            _group.Apply(new Command { CreateSession = new CreateSession { TtlUs = 1 } }), ErrorCode.InvalidTtl);

        Assert.Equal(before, _group.SnapshotContents());
    }

    [Fact]
    public void Stored_result_can_be_read_without_applying_the_command_again()
    {
        Command acquire = StateGroup.AcquireCommand(_a, "x", StateGroup.Unbounded, request: 1);
        Assert.False(_group.State.TryGetStoredResult(acquire, out _));
        long token = _group.Apply(acquire).Result.Token;

        Assert.True(_group.State.TryGetStoredResult(acquire, out ApplyResult stored));
        StateGroup.IsGranted(stored, token);

        Command waiting = StateGroup.AcquireCommand(_b, "x", StateGroup.Unbounded, request: 1);
        _group.Apply(waiting);
        Assert.True(_group.State.TryGetStoredResult(waiting, out stored));
        StateGroup.IsQueued(stored, _group.LastIndex);
    }

    [Fact]
    public void Stored_result_is_found_only_for_the_same_request_in_a_live_session()
    {
        _group.Acquire(_a, "x", request: 1);

        Assert.False(_group.State.TryGetStoredResult(StateGroup.AcquireCommand(_a, "y", request: 1), out _));
        Assert.False(_group.State.TryGetStoredResult(StateGroup.AcquireCommand(_b, "x", request: 1), out _));
        Assert.False(_group.State.TryGetStoredResult(StateGroup.AcquireCommand(_a, "x", request: 0), out _));
        Assert.False(_group.State.TryGetStoredResult(StateGroup.AcquireCommand(_a, "x", request: 1, answeredBelow: 2), out _));
        Assert.False(_group.State.TryGetStoredResult(StateGroup.AcquireCommand(999, "x", request: 1), out _));
    }
}
