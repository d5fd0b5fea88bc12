using Coordinator.Contracts;
using Coordinator.Grains.Storage;
using Coordinator.Raft;
using Coordinator.Replica;
using Coordinator.Replica.State;
using Google.Protobuf;

namespace Coordinator.Grains;

/// <summary>
/// The <see cref="IPeerHost"/> of a silo with a database of its own, where a location is a silo; also of the embedded host.
/// </summary>
public sealed partial class SiloGroup
{
    /// <summary>This silo's member of the group whose storage is gone; none: there is no such one.</summary>
    private PeerId _lost;

    Guid IPeerHost.ClusterId => ClusterId;

    string IPeerHost.Caller => Options.SiloId;

    bool IPeerHost.IsAlone => Others is null;

    TimeSpan IPeerHost.LeaderTimeout => Options.LeaderTimeout;

    TimeSpan? IPeerHost.ReplaceLostAfter => Others is null ? TimeSpan.Zero : Options.ReplaceLostPeersAfter;

    /// <summary>Those that will never run again are not waited for: the silo serves through the others.</summary>
    bool IPeerHost.AwaitsPeers(GroupView view) => !AllRun || Peers.Any(peer => peer.Status is
    { Service: ServiceState.Comparing or ServiceState.Suspended } or { Service: ServiceState.Running, Leader.IsNone: true } or { IsCatchingUp: true });

    Durability? IPeerHost.GetDurability()
    {
        ReplicaStatus[] all = [.. Peers.Select(peer => peer.Status)];
        return all.MaxBy(status => status.AppliedIndex) is not { } best ? null : Durability.Of(
            best.Membership.ConfState,
            voter => all.FirstOrDefault(status => status.Peer == voter) is { } here
                ? here.Service == ServiceState.Running ? OwnServer() : null
                : Others?.ServerOf(voter));
    }

    DatabaseHealth IPeerHost.GetDatabaseHealth() => Storage.Health;

    IReadOnlyList<SiloLevel> IPeerHost.GetSupportedLevels() => Others?.SupportedLevels() ?? Options.OtherLevels();

    IReadOnlyList<SiloSecretKey> IPeerHost.GetSecretKeys() => Others?.SecretKeys() ?? [];

    string IPeerHost.LocationOf(PeerId peer) =>
        Find(peer) is null && Others is { } others ? others.SiloOrOwn(peer) : Options.SiloId;

    string IPeerHost.TitleOf(string location) => $"Silo {location}";

    string IPeerHost.DefaultLocation(GroupMembership membership, PeerId replaced) =>
        Others is null ? Options.SiloId : membership.Find(replaced)?.Silo ?? "";

    ClusterAnswer? IPeerHost.WhyUnusable(string location)
    {
        if (location == Options.SiloId)
            return null;
        if (location.Length == 0)
            return PeerAdministrator.Refused(ErrorCode.SiloNotFound, "Say in \"silo\" on which one the peer is to be.");
        if (Others is not { } others || !others.IsListed(location))
        {
            return PeerAdministrator.Refused(
                ErrorCode.SiloNotFound, $"There is no silo {location} in Coordinator:Cluster:Silos of silo {Options.SiloId}, which leads.");
        }
        return others.RunsAll(location)
            ? null
            : PeerAdministrator.Refused(ErrorCode.SiloUnreachable, $"Silo {location} is not reached, or is starting or stopping.");
    }

    async Task<PeerMade> IPeerHost.MakeAsync(
        string location, PeerId id, PeerPurpose purpose, CancellationToken cancellationToken)
    {
        if (location == Options.SiloId)
            return await _maker.MakeAsync(id, purpose, cancellationToken);
        var request = new MakePeer
        {
            PeerId = id.Value,
            ClusterId = ByteString.CopyFrom(ClusterId.ToByteArray()),
            Purpose = purpose,
        };
        // Other changes wait for this one: not for ever.
        using var limit = new CancellationTokenSource(Options.LeaderTimeout, _time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        ForwardedAnswer answer;
        try
        {
            answer = await Others!.AskAsync(location, new ForwardedRequest { MakePeer = request }, either.Token);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            answer = new ForwardedAnswer();
        }
        if (answer.PeerMade is { } made)
            return made;
        // Lost on the way, it may have been made all the same.
        return answer.Failure?.Code is null or ErrorCode.OutcomeUnknown
            ? PeerMaker.Refused(
                ErrorCode.OutcomeUnknown, $"Silo {location} has not said whether it has made the peer. It is safe to repeat.")
            : PeerMaker.Refused(ErrorCode.SiloUnreachable, $"Silo {location} is not reached: {answer.Failure.Message}");
    }

    /// <summary>A silo that runs all that its database has, and not this one.</summary>
    ValueTask<bool?> IPeerHost.IsMissingAsync(PeerRecord peer, CancellationToken cancellationToken) =>
        ValueTask.FromResult<bool?>(peer.Silo == Options.SiloId || Others is null || Others.RunsAll(peer.Silo));

    AbsentPeer IPeerHost.DescribeAbsent(MemberFact member)
    {
        string silo = member.Silo;
        // A learner has only just been made there.
        if (member.Voter && (silo == Options.SiloId || Others is null ? AllRun : Others.RunsAll(silo)))
        {
            return AbsentPeer.Lost(Others is null
                ? "The database has lost it; another one takes its place."
                : $"The database of silo {silo} does not have it any more: replace it.");
        }
        return AbsentPeer.Unknown(
            silo == Options.SiloId || Others is null || Others.IsUp(silo) ? $"Silo {silo} is starting or stopping."
            : Others.IsListed(silo) ? $"Silo {silo} is not reached from silo {Options.SiloId}."
            : $"Silo {silo} is not in Coordinator:Cluster:Silos of silo {Options.SiloId}.");
    }

    async Task IPeerHost.ReleasePeerAsync(PeerLoop peer, CancellationToken cancellationToken)
    {
        if (!_peers.TryRemove(KeyValuePair.Create(peer.Peer, peer)))
            return;
        AttachPeers();
        await peer.DisposeAsync();
        await PeerActivation.ForgetAsync(peer.Key, peer.StorageId, Options.Witness, _log, cancellationToken);
    }

    void IPeerHost.BeforeReconciling(GroupView view)
    {
        if (Others is null)
            return;
        PeerId lost = Peers.Count > 0 ? PeerId.None
            : new PeerId(view.Members.FirstOrDefault(member => member.Silo == Options.SiloId)?.PeerId ?? 0);
        if (!lost.IsNone && lost != _lost)
            HostLog.PeerIsLost(_log, Options.SiloId, new(Group, lost));
        _lost = lost;
        Gateway.Notice = Peers.Count > 0 ? null
            : lost.IsNone ? $"Silo {Options.SiloId} has no peer of the group, and serves through the others. One can be added."
            : $"The database of silo {Options.SiloId} is not the one that its peer {lost} was stored in: that peer "
                + "is lost, and does not come back from an empty database, which has forgotten what the peer has promised. "
                + "This silo serves without one, through the others, until the peer is replaced.";
    }

    private string? OwnServer() => Others is null ? "here" : OtherSilos.NameOf(Storage.Health.System);

    /// <summary>For the leader's silo, which is another one.</summary>
    private async Task<PeerMade> MakeForOtherAsync(MakePeer request, CancellationToken cancellationToken)
    {
        if (request.ClusterId.Length != 16 || new Guid(request.ClusterId.Span) != ClusterId || !AllRun)
            return PeerMaker.Refused(ErrorCode.SiloUnreachable, $"Silo {Options.SiloId} is starting, or of another cluster.");
        if (request.Purpose is not { Nonce.Length: CommandRules.NonceBytes })
            return PeerMaker.Refused(ErrorCode.InvalidRequest, "It doesn't say what the peer is for.");
        // Not for ever: two who both take themselves for the leader's silo may ask each other.
        if (!await Hosted.Changing.WaitAsync(Options.LeaderTimeout, cancellationToken))
            return PeerMaker.Refused(ErrorCode.PeerChangeInProgress);
        try
        {
            return await _maker.MakeAsync(new PeerId(request.PeerId), request.Purpose, cancellationToken);
        }
        finally
        {
            Hosted.Changing.Release();
        }
    }
}
