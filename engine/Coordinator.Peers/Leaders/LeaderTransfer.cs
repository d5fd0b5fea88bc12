using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;

namespace Coordinator.Grains;

/// <summary>
/// Transfers leadership from a peer in this process to another one. It repeats the request until another leader is seen,
/// because a Raft leader gives up a transfer after an election time-out and goes on leading.
/// </summary>
/// <param name="view">What is known of the group now.</param>
/// <param name="others">Null: the embedded host.</param>
internal sealed class LeaderTransfer(
    GroupGateway gateway, Func<GroupView> view, OtherSilos? others, TimeSpan limit, TimeProvider time)
{
    private static readonly TimeSpan AskAgain = TimeSpan.FromMilliseconds(50);

    /// <param name="wanted">None: the running voter with the longest log.</param>
    /// <param name="abandoned">Nobody waits any longer: <see cref="OperationCanceledException"/>.</param>
    /// <returns>Null: done; otherwise why not.</returns>
    public async Task<ClusterAnswer?> ToAsync(PeerId wanted, CancellationToken abandoned)
    {
        long startedAt = time.GetTimestamp();
        PeerId? first = gateway.Leader()?.Peer;
        while (true)
        {
            PeerId leader = view().Leader;
            if (IsDone(leader, wanted, first))
                return null;
            if (gateway.Leader() is { } here)
            {
                first ??= here.Peer;
                if (Target(here, wanted) is not { } target)
                    return Refusal(here, wanted);
                here.Post(replica => replica.TransferLeadership(target));
            }
            if (time.GetElapsedTime(startedAt) >= limit)
                return TooLate(wanted, leader);
            await gateway.WaitForChangeAsync(
                () => IsDone(view().Leader, wanted, first), AskAgain, abandoned);
        }
    }

    /// <summary>Whether anybody else could lead now.</summary>
    public bool IsPossible(PeerLoop leader) => Target(leader, PeerId.None) is not null;

    private static bool IsDone(PeerId leader, PeerId wanted, PeerId? first) =>
        !leader.IsNone && (wanted.IsNone ? first is { } from && leader != from : leader == wanted);

    /// <summary>Null: nobody wanted can lead.</summary>
    private PeerId? Target(PeerLoop leader, PeerId wanted)
    {
        GroupView now = view();
        GroupMembership membership = leader.Status.Membership;
        return membership.Peers
            .Where(peer => peer.Id != leader.Peer && (wanted.IsNone || peer.Id == wanted)
                && membership.ConfState.Voters.Contains(peer.Id) && others?.IsStopping(others.SiloOf(peer)) != true)
            .Select(now.FactOf)
            // A peer that has just lost leadership may still be reported as the leader.
            .Where(fact => fact is { State: "follower" or "candidate" or "leader" })
            // Of two with equally long logs always the same one is chosen, and not the same in each group.
            .OrderByDescending(fact => fact!.LastIndex)
            .ThenBy(fact => LeaderElectionOrder.Of(PeerStatusReport.IdOf(fact!), now.Group, membership))
            .Select(fact => (PeerId?)PeerStatusReport.IdOf(fact!))
            .FirstOrDefault();
    }

    private ClusterAnswer Refusal(PeerLoop leader, PeerId wanted)
    {
        GroupMembership membership = leader.Status.Membership;
        if (wanted.IsNone)
            return PeerAdministrator.Refused(ErrorCode.PeerChangeRefused, "No other voter runs that could lead.");
        if (membership.Find(wanted) is not { } peer)
            return PeerAdministrator.Refused(ErrorCode.PeerNotFound, $"There is no peer {wanted} in the group.");
        if (!membership.ConfState.Voters.Contains(wanted))
            return PeerAdministrator.Refused(ErrorCode.PeerNotFound, $"Peer {wanted} is a learner: it cannot lead.");
        string state = view().FactOf(peer)?.State ?? "not reached";
        return PeerAdministrator.Refused(ErrorCode.PeerChangeRefused, $"Peer {wanted} is {state}: it cannot lead.");
    }

    private static ClusterAnswer TooLate(PeerId wanted, PeerId leader) => leader.IsNone
        ? PeerAdministrator.Refused(ErrorCode.NoQuorum, "The group has no leader now.")
        : PeerAdministrator.Refused(
            ErrorCode.OutcomeUnknown,
            $"{(wanted.IsNone ? "Another peer" : $"Peer {wanted}")} does not lead yet: peer {leader} does. It may still come to it.");
}
