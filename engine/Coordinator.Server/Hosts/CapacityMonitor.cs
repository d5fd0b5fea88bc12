using Coordinator.Peers.Gateway;
using Coordinator.Peers.Groups;
using Coordinator.Peers.Memory;

namespace Coordinator.Server.Hosts;

/// <summary>
/// Logs a warning when the memory budget of this process, or the settings of a group that it leads, are nearly full.
/// </summary>
internal sealed partial class CapacityMonitor : IAsyncDisposable
{
    public const int NearlyFullPercent = 80;

    private static readonly TimeSpan Interval = TimeSpan.FromMinutes(1);

    private readonly PeriodicTimer _timer;
    private readonly Task _running;

    public CapacityMonitor(IReadOnlyList<GroupGateway> groups, MemoryBudget memory, TimeProvider time, ILogger log)
    {
        _timer = new PeriodicTimer(Interval, time);
        _running = Task.Run(() => RunAsync(groups, memory, log));
    }

    /// <summary>Returns the size and the nearest limit, in bytes, of each such group.</summary>
    public static IEnumerable<(int Group, long Bytes, long Limit)> FindNearlyFull(IReadOnlyList<GroupGateway> groups)
    {
        foreach (GroupGateway group in groups)
        {
            if (group.LeaderInProcess is not { } leader)
                continue;
            (long bytes, long limit, long percent) = ConfigurationUsage.Of(leader);
            if (percent >= NearlyFullPercent)
                yield return (group.Group, bytes, limit);
        }
    }

    public async ValueTask DisposeAsync()
    {
        _timer.Dispose();
        await _running;
    }

    private async Task RunAsync(IReadOnlyList<GroupGateway> groups, MemoryBudget memory, ILogger log)
    {
        HashSet<int> reported = [];
        bool wasNearlyFull = false;
        while (await _timer.WaitForNextTickAsync())
        {
            long percent = memory.UsedPercent;
            if (percent >= NearlyFullPercent && !wasNearlyFull)
                MemoryNearlyFull(log, percent, memory.Heap.HeapBytes >> 20);
            wasNearlyFull = percent >= NearlyFullPercent;

            HashSet<int> found = [];
            foreach ((int group, long bytes, long limit) in FindNearlyFull(groups))
            {
                found.Add(group);
                if (!reported.Contains(group))
                    ConfigurationNearlyFull(log, group, bytes >> 20, limit >> 20);
            }
            reported = found;
        }
    }

    [LoggerMessage(1044, LogLevel.Warning,
        "The configuration of group {Group} uses {Size} MiB of its {Limit} MiB limit. At the limit, configuration writes are rejected until keys are deleted")]
    private static partial void ConfigurationNearlyFull(ILogger logger, int group, long size, long limit);

    [LoggerMessage(1070, LogLevel.Warning,
        "This process uses {Percent}% of the memory budget of its {Heap} MiB heap. At 100%, new keys, locks and leases are rejected")]
    private static partial void MemoryNearlyFull(ILogger logger, long percent, long heap);
}
