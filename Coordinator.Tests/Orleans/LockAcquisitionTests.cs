using Coordinator.Contracts;
using Coordinator.GrainApi;
using Coordinator.Grains;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Tests.State;

namespace Coordinator.Tests.Orleans;

/// <summary>Tests the lock grain's commands on a replicated state, before and after an upgrade is confirmed.</summary>
public sealed class LockAcquisitionTests
{
    private const int EarlierLevel = FeatureLevels.ProvisionalSessions - 1;
    private static readonly LockRequest Request = new(Ttl: TimeSpan.FromMinutes(5)) { Nonce = Guid.AllBitsSet };

    [Fact]
    public async Task A_free_lock_takes_two_requests()
    {
        StateGateway cluster = new(FeatureLevels.Known);

        Assert.NotNull(await AcquireAsync(cluster, Request));

        Assert.Equal(2, cluster.Requests);
    }

    [Theory]
    [InlineData(EarlierLevel)]
    [InlineData(FeatureLevels.Known)]
    public async Task A_retry_finds_the_grant_of_an_earlier_version_but_a_copy_with_another_TTL_does_not(int level)
    {
        StateGateway cluster = new(level);
        long session = cluster.Group.Create(300 * StateGroup.Second, Convert.FromHexString("cfad1eb60f3e2b729a382ca5eb27ca48"));
        long token = cluster.Group.Acquire(session, "a", request: 1).Result.Token;

        Assert.Null(await AcquireAsync(cluster, Request with { Ttl = 2 * Request.Ttl }));
        Assert.Equal(new LockGrant("a", token, Request.Ttl, session), await AcquireAsync(cluster, Request));
    }

    [Theory]
    [InlineData(FeatureLevels.Known, 2)]
    [InlineData(EarlierLevel, 2)]
    [InlineData(EarlierLevel, 3)]
    [InlineData(EarlierLevel, 4)]
    public async Task A_free_lock_is_granted_although_the_first_session_expires_during_the_call(int level, int lateRequest)
    {
        StateGateway cluster = new(level) { LateRequest = lateRequest };

        LockGrant? grant = await AcquireAsync(cluster, Request);

        Assert.Equal(cluster.Group.HolderOf("a"), grant?.SessionId);
    }

    private static Task<LockGrant?> AcquireAsync(StateGateway cluster, LockRequest request) =>
        new LockAcquisition(cluster, "a", request).RunAsync(CancellationToken.None);

    private sealed class StateGateway(int level) : IGrainGateway
    {
        public StateGroup Group { get; } = new(CoordinationState.Create(StateSettings.Default, StateGroup.Membership(), 1, new Term(1), featureLevel: level));

        public int Requests { get; private set; }

        /// <summary>The number of the request before which all sessions expire.</summary>
        public int LateRequest { get; init; }

        public CancellationToken Stopping => CancellationToken.None;

        public string? NoticeOf(string name) => null;

        public Task<CommandAnswer> ExecuteAsync(string name, Command command, CancellationToken cancellationToken) =>
            Task.FromResult(new CommandAnswer { Result = Receive().Apply(command).Result });

        public Task<QueryAnswer> QueryAsync(string name, Query query, CancellationToken cancellationToken) => Task.FromResult(Receive().State.Query(query));

        public Task<KeepAliveAnswer> KeepAliveAsync(string name, long sessionId, CancellationToken cancellationToken) => throw new NotSupportedException();

        public IAsyncEnumerable<WatchPage> WatchAsync(Watch watch, CancellationToken cancellationToken) => throw new NotSupportedException();

        private StateGroup Receive()
        {
            if (++Requests == LateRequest)
                Group.Advance(1000 * StateGroup.Second);
            return Group;
        }
    }
}
