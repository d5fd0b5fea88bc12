using Coordinator.Contracts;

namespace Coordinator.Grains;

public partial class GroupGateway
{
    private volatile Func<ClusterRequest, CancellationToken, Task<ClusterAnswer>>? _administrate;

    /// <summary>Describes or changes the peers of the group; never an exception for what is refused.</summary>
    /// <param name="abandoned">
    /// The caller no longer waits: <see cref="OperationCanceledException"/>. What was begun is finished, or tidied up.
    /// </param>
    public virtual Task<ClusterAnswer> AdministerAsync(ClusterRequest request, CancellationToken abandoned)
    {
        ArgumentNullException.ThrowIfNull(request);
        return AdministerAsync(request, NewOrigin(), abandoned);
    }

    internal void Attach(Func<ClusterRequest, CancellationToken, Task<ClusterAnswer>> administrate) =>
        _administrate = administrate;

    private async Task<ClusterAnswer> AdministerAsync(ClusterRequest request, RequestOrigin origin, CancellationToken abandoned)
    {
        if (request.Group != _group)
        {
            return new ClusterAnswer
            {
                Error = ErrorCode.InvalidRequest,
                Message = $"There is no group {request.Group}; there is group {_group}.",
            };
        }
        // Any silo with a peer can describe the group; only the leader's silo changes it.
        if (_others is null || (request.RequestCase == ClusterRequest.RequestOneofCase.Describe && _peers.Count > 0))
            return await AdministerHereAsync(request, abandoned);
        ServingPeer? leader;
        ClusterAnswer answer;
        do
        {
            leader = await FindLeaderAsync(origin, abandoned);
            answer = leader is ServingPeer.Remote there
                ? await ForwardClusterRequestAsync(there.Silo, request, abandoned)
                : await AdministerHereAsync(request, abandoned);
        }
        while (!origin.IsForwarded && await IsForAnotherAsync(leader, answer.Error, LocateLeader, abandoned));
        // As for a command: that nobody leads here says nothing of the quorum, and the silo that has asked looks on.
        return origin.IsForwarded && leader is null && answer.Error == ErrorCode.NoQuorum ? PeerAdministrator.Refused(ErrorCode.NotLeader) : answer;
    }

    private async Task<ClusterAnswer> AdministerHereAsync(ClusterRequest request, CancellationToken abandoned)
    {
        return _administrate is { } administrate && !_stopping.IsCancellationRequested
            ? await administrate(request, abandoned)
            : new ClusterAnswer { Error = NoLeaderCode, Message = ErrorText.Of(NoLeaderCode) };
    }

    /// <summary>Ends when another peer leads, or may; or after <paramref name="longest"/>.</summary>
    internal async Task WaitForChangeAsync(Func<bool> isThere, TimeSpan longest, CancellationToken cancellationToken)
    {
        TaskCompletionSource changed = _changed;
        if (isThere())
            return;
        try
        {
            await changed.Task.WaitAsync(longest, _time, cancellationToken);
        }
        catch (TimeoutException)
        {
            // The caller checks the present state itself.
        }
    }
}
