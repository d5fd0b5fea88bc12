using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Tests.State;

public sealed class ProvisionalSessionTests
{
    private const long Short = 10 * StateGroup.Second;
    private const long Full = 300 * StateGroup.Second;

    private StateGroup _group = new();

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_grant_that_ends_a_wait_has_the_full_TTL_only_after_the_acquire_is_repeated(bool isRepeated)
    {
        long holder = _group.Create(Full), waiter = Create().SessionId;
        _group.Acquire(holder, "a");
        Assert.Equal((0, 0), (Acquire(waiter).TtlUs, Acquire(waiter).TtlUs));
        _group.End(holder);
        _group = _group.Copy();
        Assert.Equal(Full, StateContents.Of(_group.State).LongestHoldUs);

        if (isRepeated)
            Assert.Equal(Full, Acquire(waiter).TtlUs);

        _group = _group.Copy();
        AssertExpiresAt(isRepeated ? Full : Short, waiter);
    }

    [Fact]
    public void An_immediate_grant_has_the_full_TTL_and_a_revoked_grant_is_not_collected_again()
    {
        long session = Create().SessionId;
        Assert.Equal(Full, Acquire(session).TtlUs);

        _group.Apply(new Command { ForceRelease = new() { Name = "a", Reason = "stuck" } }, StateGroup.Second);

        Assert.Equal(0, Acquire(session).TtlUs);
        AssertExpiresAt(Full, session);
    }

    [Fact]
    public void A_creation_with_another_TTL_reports_the_original_TTL_and_renews_nothing()
    {
        long session = Create().SessionId;
        _group.Advance(StateGroup.Second);

        Assert.Equal(Full, Create(ttl: Short).TtlUs);

        AssertExpiresAt(Short, session);
    }

    [Theory]
    [InlineData(-1)]
    [InlineData(Full + 1)]
    public void An_invalid_provisional_TTL_is_rejected(long provisional) => Assert.Equal(ErrorCode.InvalidTtl, Create(Full, provisional).Error);

    [Theory]
    [InlineData(Short)]
    [InlineData(-1)]
    public void The_provisional_TTL_is_ignored_below_its_feature_level(long provisional)
    {
        _group = new(CoordinationState.Create(
            StateSettings.Default, StateGroup.Membership(), 1, new Term(1), featureLevel: FeatureLevels.ProvisionalSessions - 1));
        long session = Create(Full, provisional).SessionId;

        Assert.Equal(0, Acquire(session).TtlUs);

        AssertExpiresAt(Full, session);
    }

    private CommandResult Create(long ttl = Full, long provisional = Short) =>
        _group.Apply(new Command { CreateSession = new() { Nonce = ByteString.CopyFrom(new byte[16]), TtlUs = ttl, ProvisionalTtlUs = provisional } }).Result;

    private CommandResult Acquire(long session) => _group.Acquire(session, "a", StateGroup.Unbounded, request: 1).Result;

    private void AssertExpiresAt(long time, long session)
    {
        _group.Advance(time - 1);
        Assert.True(_group.State.HasSession(session));
        _group.Advance(time);
        Assert.False(_group.State.HasSession(session));
    }
}
