using Coordinator.Contracts;
using Coordinator.Raft;
using Coordinator.Replica.Instances;
using Coordinator.Replica.State;
using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// Carries out operators' requests for the group, on the leader's silo; any silo can describe the group. Invariant: nothing
/// is begun that could not be found again from what is stored. The <see cref="MembershipReconciler"/> completes what was
/// added.
/// </summary>
internal sealed class PeerAdministrator(HostedGroup group, TimeProvider time, ILogger log) : IAsyncDisposable
{
    /// <summary>What other silos tell is a moment old, as when the last of them has just been upgraded.</summary>
    private static readonly TimeSpan NewsPatience = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan NewsInterval = TimeSpan.FromMilliseconds(50);

    private readonly LeaderTransfer _transfer = group.TransferLeader(group.Host.LeaderTimeout);
    private readonly PeerAdder _adder = new(group, log);
    private readonly InstanceTable _instances = new();
    private readonly CancellationTokenSource _stopping = new();

    public async Task<ClusterAnswer> ExecuteAsync(ClusterRequest request, CancellationToken abandoned)
    {
        if (request.RequestCase == ClusterRequest.RequestOneofCase.Describe)
            return Described();
        // The gateway that asked looks for the leader; in the embedded host there is one here, or will be.
        if (!group.Host.IsAlone && group.Gateway.Leader() is null)
            return Refused(group.Gateway.IsReady ? ErrorCode.NotLeader : ErrorCode.NoQuorum);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(abandoned, _stopping.Token);
        try
        {
            return request.RequestCase switch
            {
                ClusterRequest.RequestOneofCase.TransferLeadership =>
                    await _transfer.ToAsync(new PeerId(request.TransferLeadership.ToPeerId), either.Token) ?? Described(),
                ClusterRequest.RequestOneofCase.AddPeer =>
                    await ChangeAsync(() => _adder.AddAsync(request.AddPeer, _stopping.Token), either.Token),
                ClusterRequest.RequestOneofCase.RemovePeer =>
                    await ChangeAsync(() => RemoveAsync(new PeerId(request.RemovePeer.PeerId)), either.Token),
                ClusterRequest.RequestOneofCase.ConfirmUpgrade =>
                    await ConfirmAsync(request.ConfirmUpgrade.Level, either.Token),
                ClusterRequest.RequestOneofCase.ReportInstance => OfInstances(table => table.Take(request.ReportInstance, Term(), NowMs())),
                ClusterRequest.RequestOneofCase.FindInstances => OfInstances(table => table.Find(request.FindInstances, Term(), NowMs())),
                _ => Refused(ErrorCode.InvalidRequest, "The request asks for nothing that this version knows."),
            };
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested && !abandoned.IsCancellationRequested)
        {
            // A change may have been proposed already.
            return Refused(
                ErrorCode.OutcomeUnknown, "This silo is stopping: it may or may not have happened. It is safe to repeat.");
        }
    }

    /// <summary>Waits for the change that is in progress; none begins after it.</summary>
    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await group.Changing.WaitAsync();
        group.Changing.Release();
    }

    private ClusterAnswer OfInstances(Func<InstanceTable, InstanceReports> ask)
    {
        // Before that a silo of the cluster may keep a secret value of a release as it is.
        if (group.View().FeatureLevel < FeatureLevels.Releases)
            return Refused(ErrorCode.MemberNotUpgraded);
        lock (_instances)
            return new ClusterAnswer { Instances = ask(_instances) };
    }

    private long Term() => group.Gateway.Leader()?.Status.Term.Value ?? 0;

    private long NowMs() => (long)time.GetElapsedTime(0).TotalMilliseconds;

    internal static ClusterAnswer Refused(ErrorCode code, string? message = null) =>
        new() { Error = code, Message = string.IsNullOrEmpty(message) ? ErrorText.Of(code) : message };

    internal static ClusterAnswer NobodyLeads(HostedGroup group) =>
        group.Host.IsAlone ? Refused(ErrorCode.NoQuorum, "No leader with a quorum now; nothing was begun.") : Refused(ErrorCode.NotLeader);

    /// <summary>One change at a time. Once it has begun, it is finished even if the caller leaves.</summary>
    private async Task<ClusterAnswer> ChangeAsync(Func<Task<ClusterAnswer>> change, CancellationToken cancellationToken)
    {
        if (!await group.Changing.WaitAsync(group.Host.LeaderTimeout, cancellationToken))
            return Refused(ErrorCode.PeerChangeInProgress);
        try
        {
            cancellationToken.ThrowIfCancellationRequested();
            ClusterAnswer answer = await change();
            if (answer.Error == ErrorCode.Ok)
                answer.Group = Described().Group;
            return answer;
        }
        finally
        {
            group.Changing.Release();
        }
    }

    /// <summary>
    /// Only an operator may decide this: afterwards the previous release cannot serve the group any more.
    /// </summary>
    private async Task<ClusterAnswer> ConfirmAsync(int level, CancellationToken cancellationToken)
    {
        long startedAt = time.GetTimestamp();
        while (group.View().FeatureLevel < level && UpgradeReadiness.WhyNot(level, group.Host.GetSupportedLevels(), group.ViewOthers()) is { } why)
        {
            if (time.GetElapsedTime(startedAt) >= NewsPatience)
                return Refused(ErrorCode.MemberNotUpgraded, why);
            await Task.Delay(NewsInterval, time, cancellationToken);
        }
        CommandAnswer answer = await group.Gateway.ExecuteAsync(
            new Command { Caller = group.Host.Caller, RaiseFeatureLevel = new RaiseFeatureLevel { Level = level } }, cancellationToken);
        if (answer.Result.Error != ErrorCode.Ok)
            return Refused(answer.Result.Error, answer.Message);
        ClusterAnswer confirmed = Described();
        // The status may be older than the command.
        if (confirmed.Group is { } now)
            now.FeatureLevel = Math.Max(now.FeatureLevel, level);
        return confirmed;
    }

    private ClusterAnswer Described()
    {
        GroupView view = group.View();
        return view.Members.Count == 0
            ? Refused(ErrorCode.NoQuorum, group.Gateway.Notice ?? "No peer of the group runs here.")
            : new ClusterAnswer { Group = GroupDescriptions.Of(view, group.Host.GetSupportedLevels(), group.Host.DescribeAbsent) };
    }

    private async Task<ClusterAnswer> RemoveAsync(PeerId peer)
    {
        // Also while a leader is elected the check below is made: a closed link tells sooner than silence that a voter is gone.
        if (await group.SettledLeaderAsync(_stopping.Token) is not { Membership.ConfState.Voters: var voters })
            return NobodyLeads(group);
        if (voters.Contains(peer) && voters.Where(voter => voter != peer).ToArray() is { Length: > 0 } rest && !group.View().WouldServe(rest))
            return Refused(ErrorCode.QuorumAtRisk);
        // A leader that leaves steps down, and the others notice that only after a time-out: so it hands over first. If that
        // fails, the removal goes on all the same.
        if (group.Gateway.Leader()?.Peer == peer)
            await _transfer.ToAsync(PeerId.None, _stopping.Token);
        var change = new ChangePeers { Changes = { new PeerChange { Remove = peer.Value } } };
        CommandAnswer answer = await group.Gateway.ExecuteAsync(
            new Command { Caller = group.Host.Caller, ChangePeers = change }, _stopping.Token);
        if (answer.Result.Error != ErrorCode.Ok)
            return Refused(answer.Result.Error, answer.Message);
        HostLog.PeerLeaves(log, group.KeyOf(peer));
        return new ClusterAnswer { PeerId = peer.Value };
    }
}
