using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Tests.State;

public sealed class SessionTests
{
    private static readonly byte[] Nonce = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16];

    private readonly StateGroup _group = new();

    [Fact]
    public void Session_id_is_the_index_of_the_entry_that_created_it()
    {
        _group.Apply(null);

        long session = _group.Create();

        Assert.Equal(_group.LastIndex, session);
        Assert.True(_group.State.HasSession(session));
        Assert.False(_group.State.HasSession(session - 1));
        Assert.True(_group.State.TryGetSessionTtl(session, out long ttl));
        Assert.Equal(10 * StateGroup.Second, ttl);
        Assert.False(_group.State.TryGetSessionTtl(session + 1, out _));
    }

    [Fact]
    public void Session_expires_exactly_at_its_deadline_in_log_time()
    {
        long session = _group.Create(ttl: 10 * StateGroup.Second, stamp: 5 * StateGroup.Second);
        Assert.Equal(15 * StateGroup.Second, _group.State.NextDueUs);

        _group.Advance(15 * StateGroup.Second - 1);
        Assert.True(_group.State.HasSession(session));

        _group.Advance(15 * StateGroup.Second);
        Assert.False(_group.State.HasSession(session));
        Assert.Equal(new EndedSession(session, SessionEndReason.Expired), Assert.Single(_group.Effects.SessionsEnded));
        Assert.Equal(long.MaxValue, _group.State.NextDueUs);
    }

    [Fact]
    public void Log_time_never_decreases()
    {
        _group.Advance(20);
        _group.Advance(10);

        Assert.Equal(20, _group.State.LogTimeUs);
    }

    [Fact]
    public void Entry_without_a_timestamp_does_not_advance_log_time_or_expire_anything()
    {
        long session = _group.Create(stamp: 7);

        for (int i = 0; i < 100; i++)
            _group.Apply(null);

        Assert.Equal(7, _group.State.LogTimeUs);
        Assert.True(_group.State.HasSession(session));
    }

    [Fact]
    public void Keep_alive_extends_the_session_deadline_from_the_time_of_the_keep_alive()
    {
        long session = _group.Create(ttl: 10 * StateGroup.Second);

        _group.KeepAlive(4 * StateGroup.Second, session);

        Assert.Equal(14 * StateGroup.Second, _group.State.NextDueUs);
        Assert.Equal(0, _group.State.LogTimeUs);
    }

    [Fact]
    public void Older_keep_alive_does_not_shorten_the_session_deadline()
    {
        long session = _group.Create(ttl: 10 * StateGroup.Second);
        _group.KeepAlive(4 * StateGroup.Second, session);

        _group.KeepAlive(1 * StateGroup.Second, session);

        Assert.Equal(14 * StateGroup.Second, _group.State.NextDueUs);
    }

    [Fact]
    public void Keep_alive_that_was_queued_during_a_leader_pause_prevents_session_expiry()
    {
        long session = _group.Create(ttl: 1 * StateGroup.Second);

        _group.KeepAlive(60 * StateGroup.Second, session);
        _group.Advance(60 * StateGroup.Second);

        Assert.True(_group.State.HasSession(session));
    }

    [Fact]
    public void Keep_alive_ignores_sessions_that_have_ended()
    {
        long ended = _group.Create();
        _group.End(ended);
        long alive = _group.Create(ttl: 10 * StateGroup.Second);

        ApplyResult result = _group.KeepAlive(1 * StateGroup.Second, ended, alive, 999);

        Assert.Equal(ErrorCode.Ok, result.Result.Error);
        Assert.False(_group.State.HasSession(ended));
        Assert.Equal(11 * StateGroup.Second, _group.State.NextDueUs);
    }

    [Fact]
    public void Command_is_rejected_if_its_session_expires_in_the_same_log_entry()
    {
        long session = _group.Create(ttl: 1 * StateGroup.Second);

        ApplyResult result = _group.Acquire(session, "a", stamp: 1 * StateGroup.Second);

        StateGroup.IsRejected(result, ErrorCode.SessionNotFound);
        Assert.Null(_group.Lock("a"));
    }

    [Fact]
    public void Creating_a_session_with_the_nonce_of_a_live_session_returns_that_session()
    {
        long session = _group.Create(nonce: Nonce);

        Assert.Equal(session, _group.Create(nonce: Nonce));
        Assert.Equal(1, _group.State.SessionCount);
    }

    [Fact]
    public void Repeating_a_create_session_request_extends_the_session_like_a_keep_alive()
    {
        long session = _group.Create(ttl: 10 * StateGroup.Second, nonce: Nonce);

        _group.Create(ttl: 10 * StateGroup.Second, nonce: Nonce, stamp: 9 * StateGroup.Second);
        _group.Advance(18 * StateGroup.Second);

        Assert.True(_group.State.HasSession(session));
    }

    [Fact]
    public void Creating_a_session_with_the_nonce_of_an_ended_session_returns_a_new_session()
    {
        long first = _group.Create(nonce: Nonce);
        _group.End(first);

        long second = _group.Create(nonce: Nonce);

        Assert.NotEqual(first, second);
    }

    [Fact]
    public void Creating_sessions_without_a_nonce_always_returns_different_sessions() => Assert.NotEqual(_group.Create(), _group.Create());

    [Fact]
    public void Ending_a_session_reports_the_reason_and_ending_it_again_returns_SessionNotFound()
    {
        long session = _group.Create();

        ApplyResult ended = _group.End(session, request: 1);
        Assert.Equal(Outcome.Done, ended.Result.Outcome);
        Assert.Equal(new EndedSession(session, SessionEndReason.Closed), Assert.Single(_group.Effects.SessionsEnded));

        StateGroup.IsRejected(_group.End(session, request: 1), ErrorCode.SessionNotFound);
        Assert.Empty(_group.Effects.SessionsEnded);
    }

    [Fact]
    public void Due_sessions_expire_in_order_of_deadline_and_then_id()
    {
        long late = _group.Create(ttl: 3 * StateGroup.Second);
        long first = _group.Create(ttl: 1 * StateGroup.Second);
        long second = _group.Create(ttl: 1 * StateGroup.Second);

        _group.Advance(5 * StateGroup.Second);

        Assert.Equal([first, second, late], _group.Effects.SessionsEnded.Select(ended => ended.SessionId));
    }

    [Fact]
    public void Keep_alives_do_not_grow_the_state()
    {
        long[] sessions = [_group.Create(), _group.Create(), _group.Create()];
        int bytes = _group.Snapshot().Length;

        for (int i = 0; i < 10_000; i++)
            _group.KeepAlive(i * StateGroup.Second, sessions);

        Assert.Equal(3, _group.State.DueCount);
        Assert.Equal(bytes, _group.Snapshot().Length);
    }

    [Theory]
    [InlineData(3, 1, 0)]
    [InlineData(1, 1, 0)]
    [InlineData(2, 0, 0)]
    [InlineData(2, 1, -1)]
    public void Entry_with_an_invalid_index_term_or_timestamp_throws_and_changes_nothing(long index, long term, long stamp)
    {
        byte[] before = _group.Snapshot();

        Assert.Throws<InvalidOperationException>(
            () => _group.State.Apply(index, new Term(term), stamp, null, _group.Effects));

        Assert.Equal(before, _group.Snapshot());
    }
}
