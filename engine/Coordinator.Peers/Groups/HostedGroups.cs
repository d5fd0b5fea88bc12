using Microsoft.Extensions.Logging;

namespace Coordinator.Grains;

/// <summary>
/// All groups of a process, the same in every host. Invariant: periodic work is done by one loop for all of them, and a
/// group that has not changed costs nothing.
/// </summary>
internal sealed class HostedGroups(int count, TimeProvider time, ILogger log) : IAsyncDisposable
{
    private static readonly TimeSpan ReconcileInterval = TimeSpan.FromMilliseconds(500);

    private readonly ChangedGroups _changed = new(count);
    private readonly QuorumMonitor _quorum = new(time, log);
    private readonly CancellationTokenSource _stopping = new();
    private IReadOnlyList<HostedGroup> _groups = [];
    private Task _reconciling = Task.CompletedTask;
    private LeaderBalancer? _balancer;
    private GroupGauges? _gauges;

    /// <summary>The gateways of the groups, by group number.</summary>
    public IReadOnlyList<GroupGateway> Gateways { get; private set; } = [];

    /// <summary>By number.</summary>
    public IReadOnlyList<HostedGroup> Groups => _groups;

    /// <summary>Whether a linearizable request to any group would be served now.</summary>
    public bool IsReady => Gateways.All(gateway => gateway.IsReady);

    public SnapshotSlot SnapshotSlot { get; } = new();

    /// <summary>Also called for each group that has changed; must not block.</summary>
    public Action<int>? OnGroupChanged { get; set; }

    /// <summary>Called once, before any group runs.</summary>
    public void SetGroups(IEnumerable<HostedGroup> groups)
    {
        _groups = [.. groups];
        Gateways = [.. _groups.Select(group => group.Gateway)];
        _gauges = new GroupGauges(_groups, time);
    }

    /// <summary>Starts to carry out membership changes, and to tell of a lost quorum.</summary>
    public void StartReconciling() => _reconciling = Task.Run(ReconcileAsync);

    /// <summary>Starts to balance leaders over the silos, if there is more than one group.</summary>
    public void StartBalancing(LeaderBalancerContext own)
    {
        if (count > 1)
            _balancer = new LeaderBalancer(_groups, own, time, log);
    }

    /// <summary>Why the groups are not served from here as they should be; null: they are.</summary>
    public void Notice(string? notice)
    {
        foreach (GroupGateway gateway in Gateways)
            gateway.Notice = notice;
    }

    /// <summary>Something has happened to the group, or is known of it now. Never blocks.</summary>
    public void GroupChanged(int group)
    {
        _changed.Add(group);
        OnGroupChanged?.Invoke(group);
    }

    /// <summary>Stops the work on all groups; the host disposes of the groups themselves.</summary>
    public async ValueTask DisposeAsync()
    {
        _gauges?.Dispose();
        await _stopping.CancelAsync();
        await _reconciling;
        if (_balancer is not null)
            await _balancer.DisposeAsync();
    }

    /// <summary>One timer for all groups that have anything to do; it stops while none has.</summary>
    private async Task ReconcileAsync()
    {
        var busy = new HashSet<HostedGroup>(_groups);
        try
        {
            while (true)
            {
                await Task.Delay(ReconcileInterval, time, _stopping.Token);
                if (busy.Count == 0)
                    await _changed.WaitAsync(_stopping.Token);
                while (_changed.TryTake(out int group))
                    busy.Add(_groups[group]);
                busy.RemoveWhere(group => !(group.Reconcile() | _quorum.Look(group)));
                _quorum.Tell(count);
            }
        }
        catch (OperationCanceledException) when (_stopping.IsCancellationRequested)
        {
            // Each group ends what it has begun.
        }
    }
}
