using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Tests.State;

public sealed class ExpireSessionTests
{
    private const long Ttl = 100 * StateGroup.Second;
    private static readonly byte[] Nonce = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16];

    private readonly StateGroup _group = new();

    [Fact]
    public void The_session_expires_once_and_its_lock_delay_applies()
    {
        long exited = _group.Create(Ttl, Nonce), waiter = _group.Create(Ttl);
        _group.Acquire(exited, new AcquireLock { Name = "delayed", LockDelayUs = 5 * StateGroup.Second });
        _group.Acquire(exited, "plain");
        _group.Acquire(waiter, "delayed", StateGroup.Unbounded);
        _group.Acquire(waiter, "plain", StateGroup.Unbounded);

        Assert.Equal(exited, _group.Apply(Expire(Nonce), StateGroup.Second).Result.SessionId);

        Assert.Equal(new EndedSession(exited, SessionEndReason.Expired), Assert.Single(_group.Effects.SessionsEnded));
        Assert.Equal(waiter, _group.HolderOf("plain"));
        StateGroup.IsRejected(_group.Apply(Expire(Nonce), (6 * StateGroup.Second) - 1), ErrorCode.SessionNotFound);
        Assert.Equal(0, _group.HolderOf("delayed"));
        _group.Advance(6 * StateGroup.Second);
        Assert.Equal(waiter, _group.HolderOf("delayed"));
    }

    [Theory]
    [InlineData(0, ErrorCode.InvalidRequest)]
    [InlineData(15, ErrorCode.InvalidRequest)]
    [InlineData(16, ErrorCode.SessionNotFound)]
    [InlineData(17, ErrorCode.InvalidRequest)]
    public void Another_nonce_expires_nothing(int length, ErrorCode expected)
    {
        long named = _group.Create(Ttl, Nonce), withoutNonce = _group.Create(Ttl);

        StateGroup.IsRejected(_group.Apply(Expire(new byte[length])), expected);

        Assert.True(_group.State.HasSession(named) && _group.State.HasSession(withoutNonce));
    }

    [Fact]
    public void The_command_is_unknown_below_its_feature_level()
    {
        StateGroup earlier =
            new(CoordinationState.Create(StateSettings.Default, StateGroup.Membership(), 1, new Term(1), featureLevel: FeatureLevels.ExpiryOnExit - 1));
        long session = earlier.Create(Ttl, Nonce);

        StateGroup.IsRejected(earlier.Apply(Expire(Nonce)), ErrorCode.InvalidRequest);

        Assert.True(earlier.State.HasSession(session));
    }

    [Fact]
    public void An_access_policy_does_not_prevent_the_expiry()
    {
        _group.Apply(new Command { Identity = AccessFixture.Operator, PutAccessPolicy = new() { Policy = new() { Enabled = true } } });
        Command create = new() { Identity = AccessFixture.Operator, CreateSession = new() { TtlUs = Ttl, Nonce = ByteString.CopyFrom(Nonce) } };
        long session = _group.Apply(create).Result.SessionId;
        Assert.True(_group.State.Access.IsEnabled && _group.State.HasSession(session));

        _group.Apply(Expire(Nonce));

        Assert.False(_group.State.HasSession(session));
    }

    private static Command Expire(byte[] nonce) => new() { ExpireSession = new ExpireSession { Nonce = ByteString.CopyFrom(nonce) } };
}
