using Coordinator.Contracts;
using Coordinator.Replica;

namespace Coordinator.Grains;

/// <summary>
/// Finds the peer that can serve a request, here or on another silo, and asks the next one if that peer does not lead any
/// more.
/// </summary>
public partial class GroupGateway
{
    private static readonly TimeSpan RouteRetry = TimeSpan.FromMilliseconds(50);

    /// <summary>Two peers may take themselves for the leader; the one in the higher term may be right.</summary>
    internal PeerLoop? Leader()
    {
        PeerLoop? leader = null;
        foreach (PeerLoop peer in _peers)
        {
            ReplicaStatus status = peer.Status;
            if (status.Service == ServiceState.Running && status.Role == Raft.RaftState.Leader
                && (leader is null || status.Term > leader.Status.Term))
            {
                leader = peer;
            }
        }
        return leader;
    }

    /// <summary>Waits for a leader; null: there was none in time.</summary>
    private Task<ServingPeer?> FindLeaderAsync(RequestOrigin origin, CancellationToken abandoned) =>
        FindAsync(() => LocateLeader(origin.IsForwarded), origin, abandoned);

    /// <summary>The peer refused because it does not lead: the request was certainly not proposed, or is certainly lost.</summary>
    private static bool IsWorthAnotherLeader(ErrorCode code) => code is ErrorCode.NotLeader or ErrorCode.Quarantined;

    private async Task<ServingPeer?> FindAsync(Func<ServingPeer?> locate, RequestOrigin origin, CancellationToken abandoned)
    {
        while (!_stopping.IsCancellationRequested)
        {
            TaskCompletionSource changed = _changed;
            TimeSpan left = origin.IsForwarded ? TimeSpan.Zero : _leaderTimeout - _time.GetElapsedTime(origin.StartedAt);
            ServingPeer? target = locate();
            // A silo that keeps answering that it does not lead is not asked for ever.
            if (target is ServingPeer.Local || (target is not null && left > TimeSpan.Zero))
                return target;
            if (left <= TimeSpan.Zero)
                return null;
            try
            {
                await changed.Task.WaitAsync(left, _time, abandoned);
            }
            catch (TimeoutException)
            {
                return null;
            }
        }
        return null;
    }

    /// <summary>
    /// Whether a peer has refused because another one has to be asked; then returns when that one may be known. A peer publishes
    /// its status after the answers of the same turn, so a new leader is known a moment later.
    /// </summary>
    /// <param name="asked">Null: no peer was found.</param>
    /// <param name="locate">The peer that could serve now; is told whether the request has been forwarded.</param>
    private async Task<bool> IsForAnotherAsync(
        ServingPeer? asked, ErrorCode code, Func<bool, ServingPeer?> locate, CancellationToken abandoned)
    {
        if (asked is null || !IsWorthAnotherLeader(code))
            return false;
        TaskCompletionSource changed = _changed;
        if (locate(false) == asked)
            await ChangedAsync(changed, abandoned);
        return true;
    }

    private async Task ChangedAsync(TaskCompletionSource changed, CancellationToken abandoned)
    {
        try
        {
            await changed.Task.WaitAsync(RouteRetry, _time, abandoned);
        }
        catch (TimeoutException)
        {
            // A peer may be able to serve all the same: not everything that it hears is a change of leadership.
        }
    }

    /// <summary>The leader, as known now; null: none is known.</summary>
    private ServingPeer? LocateLeader(bool isForwarded)
    {
        if (Leader() is { } leader)
            return new ServingPeer.Local(leader);
        return isForwarded || _others?.LeadersSilo(LocalStatus()) is not { } silo ? null : new ServingPeer.Remote(silo);
    }

    /// <summary>Any peer here that is up to date can serve reads; otherwise the leader does.</summary>
    private ServingPeer? LocateReader(bool isForwarded)
    {
        if (_others is not null && _peers.FirstOrDefault(IsCurrent) is { } peer)
            return new ServingPeer.Local(peer);
        return LocateLeader(isForwarded);
    }

    /// <summary>It hears its leader, and has about all that the group has.</summary>
    private static bool IsCurrent(PeerLoop peer) =>
        peer.Status is { Service: ServiceState.Running, Leader.IsNone: false, IsCatchingUp: false } && IsMember(peer);

    /// <summary>
    /// A peer that has left the group, and knows it, would wait for an answer that never comes. A new one has an empty state, without
    /// a policy or keys, until the first snapshot.
    /// </summary>
    private static bool IsMember(PeerLoop peer) => peer.Status.Membership.Find(peer.Peer) is not null;

    /// <summary>Of the peer here that knows most; null: no peer runs here.</summary>
    private ReplicaStatus? LocalStatus()
    {
        ReplicaStatus? best = null;
        foreach (PeerLoop peer in _peers)
        {
            ReplicaStatus status = peer.Status;
            if (best is null || GroupView.Rank(status).CompareTo(GroupView.Rank(best)) > 0)
                best = status;
        }
        return best;
    }

    private bool IsLeaderServing() =>
        _others?.LeadersSilo(LocalStatus()) is { } silo && _others.Serves(silo);

    private bool IsSuperseded(string silo) =>
        Leader() is not null || (_others?.LeadersSilo(LocalStatus()) is { } leaders && leaders != silo);
}
