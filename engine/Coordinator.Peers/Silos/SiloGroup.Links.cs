using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>Handles what the links with other silos report of this group. The methods never block.</summary>
public sealed partial class SiloGroup
{
    private static readonly TimeSpan ForeignTold = TimeSpan.FromMinutes(1);

    private long _foreignToldAt;

    /// <summary>Passes a message to its peer. A message from another silo than the sender's is dropped.</summary>
    internal void Received(string silo, Envelope envelope)
    {
        if (Find(envelope.To) is not { } peer)
            return;
        // A peer that is not listed here is yet to be added, or has left: the replica knows which.
        if (peer.Status.Membership.Find(envelope.From) is { } sender && sender.Silo != silo)
        {
            long now = _time.GetTimestamp(), toldAt = Interlocked.Read(ref _foreignToldAt);
            if ((toldAt == 0 || _time.GetElapsedTime(toldAt, now) > ForeignTold)
                && Interlocked.CompareExchange(ref _foreignToldAt, now, toldAt) == toldAt)
            {
                HostLog.ForeignEnvelope(_log, silo, new(Group, envelope.From), sender.Silo);
            }

            return;
        }
        peer.TryPost(envelope);
    }

    /// <param name="own">What the silo reports of its peers of this group; null: nothing new.</param>
    internal void FactsReceived(string silo, SiloFacts facts, GroupFact[]? own)
    {
        Others!.Update(silo, facts, own);
        Hosted.Changed();
        Gateway.LeadershipChanged();
    }

    internal void LinkUp()
    {
        Hosted.Changed();
        Gateway.LeadershipChanged();
    }

    /// <summary>Followers of a leader on that silo campaign at once (rule 26).</summary>
    internal void LinkLost(string silo)
    {
        Others!.Forget(silo);
        Hosted.Changed();
        Gateway.LeadershipChanged();
        foreach (PeerLoop peer in Peers)
        {
            ReplicaStatus status = peer.Status;
            // Before the first election the peers may be waiting for the first of them to campaign.
            PeerId awaited = status.Leader.IsNone && IsUntouched(status) ? FirstOf(status.Membership) : status.Leader;
            if (awaited != peer.Peer && status.Membership.Find(awaited)?.Silo == silo)
                LostLeader.Forget(peer, awaited, other => Others!.IsUp(other.Silo), _time);
        }
    }

    /// <summary>Messages to that silo were dropped.</summary>
    internal void Unreachable(string silo)
    {
        foreach (PeerLoop peer in Peers)
        {
            // Only a leader cares; the others are not woken for nothing.
            ReplicaStatus status = peer.Status;
            foreach (PeerRecord member in status.Membership.Peers)
            {
                if (status.Role == RaftState.Leader && member.Silo == silo)
                    peer.Post(replica => replica.ReportUnreachable(member.Id));
            }
        }
    }

    internal void SnapshotFailed(Envelope envelope) =>
        Find(envelope.From)?.Post(replica => replica.ReportSnapshot(envelope.To, SnapshotStatus.Failed));

    /// <summary>Answers a request that another silo has for this group.</summary>
    internal async Task<ForwardedAnswer> AnswerAsync(ForwardedRequest request, CancellationToken abandoned) =>
        request.RequestCase == ForwardedRequest.RequestOneofCase.MakePeer
            ? new ForwardedAnswer { PeerMade = await MakeForOtherAsync(request.MakePeer, _stopping.Token), Last = true }
            : await Gateway.AnswerForwardedAsync(request, abandoned);

    /// <summary>
    /// Before a group has had any leader, the peer that is first in its <see cref="LeaderElectionOrder"/> campaigns at
    /// once, so leaders are spread from the beginning. If most of the others do not run yet, it campaigns again after each
    /// election time-out.
    /// </summary>
    internal void BeginFirstElection()
    {
        foreach (PeerLoop peer in Peers)
        {
            if (peer.Status is { Leader.IsNone: true } status && IsUntouched(status) && FirstOf(status.Membership) == peer.Peer)
                peer.Post(replica => replica.Campaign());
        }
    }

    /// <summary>
    /// Makes the other peers wait for the first one for a while, if that one's silo is up: otherwise whichever peer is
    /// ready first would lead.
    /// </summary>
    private void LeaveFirstElection(PeerLoop peer)
    {
        ReplicaStatus status = peer.Status;
        if (!IsUntouched(status))
            return;
        PeerId first = FirstOf(status.Membership);
        if (first != peer.Peer && status.Membership.Find(first) is { } other && Others?.IsUp(other.Silo) == true)
            peer.Post(replica => replica.LeaveElection((long)Options.FirstTurn.TotalMicroseconds));
    }

    /// <summary>The first peer in the <see cref="LeaderElectionOrder"/>; none: no members are known.</summary>
    private PeerId FirstOf(GroupMembership membership) => membership.Peers.Select(peer => peer.Id)
        .FirstOrDefault(peer => LeaderElectionOrder.Of(peer, Group, membership) == 0);

    private static bool IsUntouched(ReplicaStatus status) =>
        GroupBootstrap.IsUntouched(status.Term, status.LastIndex, status.SnapshotIndex);
}
