using Coordinator.Contracts;
using Coordinator.Peers.Loop;
using Coordinator.Peers.Memory;
using Coordinator.Replica;

namespace Coordinator.Peers.Gateway;

internal partial class GroupGateway
{
    /// <summary>Executes a query, which waits for its turn during a burst unless it is exempt.</summary>
    internal Task<QueryResponse> QueryInTurnAsync(RequestBurstLimiter bursts, Query query, CancellationToken abandoned)
    {
        if (!RequestBurstLimiter.AppliesTo(query))
            return QueryUnqueuedAsync(query, abandoned);

        return bursts.RunAsync(
            RequestBurstLimiter.Queries,
            canWait: false,
            (Gateway: this, Query: query),
            static (request, hasLeader, abandoned) => request.Gateway.QueryOrRejectAsync(request.Query, hasLeader, abandoned),
            abandoned);
    }

    private Task<QueryResponse> QueryOrRejectAsync(Query query, bool hasLeader, CancellationToken abandoned) => hasLeader
        ? QueryUnqueuedAsync(query, abandoned)
        : Task.FromResult(new QueryResponse { Position = EmptyPosition(), Error = NoLeaderCode, Message = NoLeaderText });

    /// <summary>Makes the smallest read that needs the leader and a quorum, and returns whether they exist.</summary>
    internal async Task<bool> ReachLeaderAsync()
    {
        Query query = new() { GetSession = new GetSession { SessionId = 1 }, Identity = new Identity { Operator = true } };
        return (await QueryAsync(query, NewOrigin(), _stopping.Token)).Error is not (ErrorCode.NoQuorum or ErrorCode.Stopping);
    }

    private async Task<QueryResponse> QueryAsync(Query query, RequestOrigin origin, CancellationToken abandoned)
    {
        ServingPeer? reader;
        QueryResponse response;
        Func<bool, ServingPeer?> locate = query.InspectSecrets is { Purges: true } ? LocateLeader : LocateReader;
        do
        {
            reader = query.Serializable && !MinimumLevel.IsClosed && AnyRunning() is { } any
                ? new ServingPeer.Local(any)
                : await FindAsync(() => MinimumLevel.IsClosed ? null : locate(origin.IsForwarded), origin, abandoned);
            response = reader switch
            {
                ServingPeer.Local here when ListingLimiter.AppliesTo(query) => await ListLocallyAsync(query, here.Peer, abandoned),
                ServingPeer.Local here => await QueryLocallyAsync(query, here.Peer, abandoned),
                ServingPeer.Remote there => await ForwardQueryAsync(there.Silo, query, abandoned),
                _ => new QueryResponse { Position = EmptyPosition(), Error = NoLeaderCodeFor(origin), Message = NoLeaderText },
            };
        }
        while (await ShouldRerouteAsync(reader, response.Error, locate, abandoned));

        return response;
    }

    private Task<QueryResponse> ListLocallyAsync(Query query, PeerLoop peer, CancellationToken abandoned) =>
        peer.Listings.RunAsync(query.Serializable, () => QueryLocallyAsync(query, peer, abandoned), abandoned);

    private Task<QueryResponse> QueryLocallyAsync(Query query, PeerLoop peer, CancellationToken abandoned)
    {
        var future = new AwaitableQuery(query);
        return peer.TryPost(future)
            ? future.Response.WaitAsync(abandoned)
            : Task.FromResult(new QueryResponse { Position = EmptyPosition(), Error = FullCode, Message = OverloadedText });
    }

    private async Task<KeepAliveResponse> KeepAliveAsync(SessionKeepAlive request, RequestOrigin origin, CancellationToken abandoned)
    {
        ServingPeer? leader;
        KeepAliveResponse response;
        do
        {
            leader = await FindLeaderAsync(origin, needsMinimumLevel: true, abandoned);
            response = leader switch
            {
                ServingPeer.Local here => await KeepAliveLocallyAsync(request, here.Peer, abandoned),
                ServingPeer.Remote there => await ForwardKeepAliveAsync(there.Silo, request, abandoned),
                _ => new KeepAliveResponse { SessionId = request.SessionId, Error = NoLeaderCodeFor(origin) },
            };
        }
        while (await ShouldRerouteAsync(leader, response.Error, LocateLeader, abandoned));
        if (response.Error == ErrorCode.SessionNotFound)
            _sessions.Ended(request.SessionId, "not found");

        return response;
    }

    private async Task<KeepAliveResponse> KeepAliveLocallyAsync(SessionKeepAlive request, PeerLoop leader, CancellationToken abandoned)
    {
        var future = new AwaitableKeepAlive(request);
        if (!leader.TryPost(future))
            return new KeepAliveResponse { SessionId = request.SessionId, Error = FullCode };

        KeepAliveResponse response = await future.Response.WaitAsync(abandoned);
        bool wantsTasks = response.Error == ErrorCode.Ok && Host.TaskReports?.Invite(request.SessionId, request.Identity) == true;
        return wantsTasks ? new KeepAliveResponse(response) { WantsTasks = true } : response;
    }

    /// <summary>Whether a local replica is up to date, so that a serializable read returns recent data.</summary>
    public virtual bool IsCurrentHere => Leader() is not null || _peers.Any(IsCurrent);

    /// <summary>Whether a local replica can serve serializable reads, even if its data is stale.</summary>
    public virtual bool HasReplica => AnyRunning() is not null;

    private PeerLoop? AnyRunning() => Leader() ?? _peers.FirstOrDefault(IsCurrent)
        ?? _peers.FirstOrDefault(peer => peer.Status.Service is ServiceState.Running or ServiceState.Suspended && IsMember(peer));
}
