using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.State;
using Google.Protobuf;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Adds a peer, on the leader's silo: first its rows, at the location where it is to be stored, then its membership as a
/// learner (rule 1). Invariant: one nonce adds one peer, however often the request is repeated and wherever an earlier try
/// was cut short. A peer that was made and not proposed is proposed by the next leader.
/// </summary>
internal sealed class PeerAdder(HostedGroup group, ILogger log)
{
    /// <summary>Called by one at a time.</summary>
    public async Task<ClusterAnswer> AddAsync(GrowGroup request, CancellationToken cancellationToken)
    {
        if (await group.SettledLeaderAsync(cancellationToken) is not { } leader)
            return PeerAdministrator.NobodyLeads(group);
        GroupMembership membership = leader.Membership;
        string? earlier = LocationOf(request.Nonce, membership);
        string location = request.Silo.Length > 0 ? request.Silo
            : earlier ?? group.Host.DefaultLocation(membership, new PeerId(request.Replaces));
        if (earlier is not null && earlier != location)
            return PeerAdministrator.Refused(ErrorCode.RequestMismatch, $"The nonce was used before, for {earlier}.");
        if (location.Length == 0 && request.Replaces > 0)
            return NoVoter(request.Replaces);
        if (group.Host.WhyUnusable(location) is { } unusable)
            return unusable;
        var purpose = new PeerPurpose
        {
            Nonce = request.Nonce,
            StaysLearner = request.Learner,
            Replaces = request.Replaces,
        };
        ClusterAnswer? refusal = Refusal(request, membership, location);
        // If the nonce has made a peer before, that is the answer, even if the request would be refused now.
        PeerMade made = await group.Host.MakeAsync(
            location, refusal is null ? membership.NextPeerId : PeerId.None, purpose, cancellationToken);
        if (made.Error != ErrorCode.Ok)
            return PeerAdministrator.Refused(made.Error, made.Message);
        if (made.PeerId == 0)
            return refusal!;
        return await SettleAsync(
            new PeerRecord(
                new PeerId(made.PeerId), new Guid(made.StorageId.Span), made.Silo.Length > 0 ? made.Silo : location),
            cancellationToken);
    }

    /// <summary>
    /// If the proposal is refused or lost, the peer's rows remain: they are proposed again, or belong to no member once
    /// their id is used up.
    /// </summary>
    public async Task<ClusterAnswer> ProposeAsync(PeerRecord peer, CancellationToken cancellationToken)
    {
        var add = new AddPeer
        {
            PeerId = peer.Id.Value,
            StorageId = ByteString.CopyFrom(peer.StorageId.ToByteArray(bigEndian: true)),
            Silo = peer.Silo,
        };
        var change = new ChangePeers { Changes = { new PeerChange { Add = add } } };
        // Only on a leader here: a leader elsewhere finds by itself what was made and not proposed.
        CommandAnswer answer = await group.Gateway.ExecuteHereAsync(
            new Command { Caller = group.Host.Caller, ChangePeers = change }, cancellationToken);
        if (answer.Result.Error != ErrorCode.Ok)
            return PeerAdministrator.Refused(answer.Result.Error, answer.Message);
        HostLog.PeerJoins(log, group.KeyOf(peer.Id));
        return new ClusterAnswer { PeerId = peer.Id.Value };
    }

    /// <summary>
    /// Where this nonce has made a peer before; null: no silo reports any, but the database may know one.
    /// </summary>
    private string? LocationOf(ByteString nonce, GroupMembership membership)
    {
        if (group.Host.IsAlone || group.View().Facts.FirstOrDefault(fact => fact.Purpose?.Nonce == nonce) is not { } made)
            return null;
        PeerId id = PeerStatusReport.IdOf(made);
        return membership.Find(id)?.Silo ?? group.Host.LocationOf(id);
    }

    private static ClusterAnswer NoVoter(long replaced) => PeerAdministrator.Refused(
        ErrorCode.PeerNotFound, $"Peer {replaced} is no voter of the group: it can't be replaced.");

    /// <summary>Why there can be no new peer; null: there can.</summary>
    private ClusterAnswer? Refusal(GrowGroup request, GroupMembership membership, string location)
    {
        if (membership.ConfState.VotersOutgoing.Count > 0)
            return PeerAdministrator.Refused(ErrorCode.PeerChangeInProgress);
        var replaced = new PeerId(request.Replaces);
        if (!replaced.IsNone && !membership.ConfState.Voters.Contains(replaced))
            return NoVoter(request.Replaces);
        if (!replaced.IsNone && group.View().Facts.FirstOrDefault(fact => fact.Purpose?.Replaces == replaced.Value) is { } other)
            return PeerAdministrator.Refused(ErrorCode.PeerChangeInProgress, $"Peer {other.PeerId} is taking the place of peer {replaced}.");
        foreach (PeerRecord peer in membership.Peers)
        {
            if (!group.Host.IsAlone && peer.Silo == location && peer.Id != replaced)
            {
                return PeerAdministrator.Refused(
                    ErrorCode.PeerChangeRefused,
                    $"{group.Host.TitleOf(location)} has peer {peer.Id} of the group: it has one at most. \"replaces\" puts a new one in its place.");
            }
        }
        return membership.Peers.Count >= Limits.PeersPerGroupMax
            ? PeerAdministrator.Refused(
                ErrorCode.PeerChangeRefused, $"The group has {membership.Peers.Count} peers, as many as may be.")
            : null;
    }

    private async Task<ClusterAnswer> SettleAsync(PeerRecord peer, CancellationToken cancellationToken)
    {
        // Making the peer may have taken long: the present membership counts.
        if (group.SettledLeader()?.Membership is not { } membership)
            return NotYet(peer, ErrorText.Of(ErrorCode.NotLeader));
        if (membership.Find(peer.Id)?.StorageId == peer.StorageId)
            return new ClusterAnswer { PeerId = peer.Id.Value };
        if (peer.Id < membership.NextPeerId)
        {
            return PeerAdministrator.Refused(
                ErrorCode.PeerChangeRefused, $"The nonce was used before, for peer {peer.Id}, which is no peer of the group now: take another.");
        }
        ClusterAnswer answer = await ProposeAsync(peer, cancellationToken);
        return answer.Error is ErrorCode.NotLeader or ErrorCode.NoQuorum or ErrorCode.Overloaded or ErrorCode.Quarantined or ErrorCode.Stopping
            ? NotYet(peer, answer.Message)
            : answer;
    }

    /// <summary>No refusal that says that nothing was done: whoever leads proposes the peer again.</summary>
    private static ClusterAnswer NotYet(PeerRecord peer, string why) => PeerAdministrator.Refused(
        ErrorCode.OutcomeUnknown, $"Peer {peer.Id} was made and has not joined yet; it may by itself. Ask again with the same nonce. {why}");
}
