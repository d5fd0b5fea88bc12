using Coordinator.Peers.Gateway;
using Coordinator.Peers.Leaders;
using Coordinator.Peers.Loop;
using Coordinator.Peers.Memory;
using Coordinator.Peers.Telemetry;
using Coordinator.Transport.Threads;
using Microsoft.Extensions.Logging;

namespace Coordinator.Peers.Groups;

/// <summary>The host-independent collection of all groups in a process.</summary>
/// <remarks>
/// Invariant: a single loop does the periodic work for all groups, and an unchanged group causes no work.
/// </remarks>
[RunsOnDedicatedThreads]
internal sealed class HostedGroups(int count, TimeProvider time, ILogger log) : IAsyncDisposable
{
    private static readonly TimeSpan ReconcileInterval = TimeSpan.FromMilliseconds(500);

    private readonly ChangedGroupQueue _changed = new(count);
    private readonly QuorumMonitor _quorum = new(time, log);
    private readonly CancellationTokenSource _stopping = new();
    private IReadOnlyList<HostedGroup> _groups = [];
    private Task _reconciling = Task.CompletedTask;
    private LeaderBalancer? _balancer;
    private GroupGauges? _gauges;

    /// <summary>The gateways, indexed by group number.</summary>
    public IReadOnlyList<GroupGateway> Gateways { get; private set; } = [];

    /// <summary>The groups, indexed by group number.</summary>
    public IReadOnlyList<HostedGroup> Groups => _groups;

    /// <summary>Whether every group can serve linearizable requests now.</summary>
    public bool IsReady => Gateways.All(gateway => gateway.IsReady);

    public SnapshotRequestLimiter SnapshotRequestLimiter { get; } = new();

    public ClusterMemoryAccount Memory { get; } = new(MemoryBudget.OfProcess, count);

    /// <summary>An optional callback that receives the number of each changed group. It must not block.</summary>
    public Action<int>? OnGroupChanged { get; set; }

    /// <inheritdoc cref="IGatewayHost.GetUncertainty"/>
    public Func<string?> GetUncertainty { get; set; } = () => null;

    /// <summary>Sets the groups. Call this method once, before any group starts.</summary>
    public void SetGroups(IEnumerable<HostedGroup> groups)
    {
        _groups = [.. groups];
        Gateways = [.. _groups.Select(group => group.Gateway)];
        _gauges = new GroupGauges(_groups, Memory.Budget, time);
    }

    /// <summary>Starts the loop that performs membership changes and logs quorum loss.</summary>
    public void StartReconciling() => _reconciling = SingleThreadTaskCombinators.Run(ReconcileAsync);

    /// <summary>Starts balancing leaders across the silos if there is more than one group.</summary>
    public void StartBalancing(LeaderBalancerContext own)
    {
        if (count > 1)
            _balancer = new LeaderBalancer(_groups, own, time, log);
    }

    /// <summary>
    /// Sets the reason why this silo does not serve the groups normally, or clears it with <see langword="null"/>.
    /// </summary>
    public void Notice(string? notice)
    {
        foreach (GroupGateway gateway in Gateways)
            gateway.Notice = notice;
    }

    /// <summary>Signals that the group or this silo's view of it has changed. Never blocks.</summary>
    public void GroupChanged(int group)
    {
        _changed.Add(group);
        OnGroupChanged?.Invoke(group);
    }

    /// <summary>Stops the background work for all groups. The host disposes the groups themselves.</summary>
    public async ValueTask DisposeAsync()
    {
        _gauges?.Dispose();
        await _stopping.CancelInCallerContextAsync();
        await _reconciling;
        if (_balancer is not null)
            await _balancer.DisposeAsync();
    }

    /// <summary>
    /// Polls all groups that have pending work, using a single timer. The loop sleeps while no group has pending work.
    /// </summary>
    private async Task ReconcileAsync()
    {
        var busy = new HashSet<HostedGroup>(_groups);
        try
        {
            while (true)
            {
                await PollIntervalAligner.DelayAsync(ReconcileInterval, SingleThreadTimeProvider.For(time), _stopping.Token);
                if (busy.Count == 0)
                    await _changed.WaitAsync(_stopping.Token);
                while (_changed.TryTake(out int group))
                    busy.Add(_groups[group]);
                busy.RemoveWhere(group => !(group.Reconcile() | _quorum.Check(group)));
                _quorum.Report(count);
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // No cleanup is needed here, because each group stops its own membership changes when it is disposed.
        }
    }
}
