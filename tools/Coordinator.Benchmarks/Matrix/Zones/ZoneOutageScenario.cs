namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>
/// The link between the zones fails. The instance in zone A takes over and grants, and then its database stops. The
/// former primary instance in zone B finds all of its own writes on the promoted standby, but none of those grants.
/// </summary>
/// <param name="failover">The way in which the standby becomes the primary database.</param>
internal sealed class ZoneOutageScenario(ZoneDeployment deployment, ZoneFaultKind failover) : IZoneScenario
{
    private static readonly ZoneFault InstanceCut = new(ZoneFaultKind.Cut, "ad", "b"), StandbyCut = new(ZoneFaultKind.Cut, "ad", "e");

    /// <summary>The minimum time between the promotion and the return of the link.</summary>
    private static readonly TimeSpan RemainingCut = TimeSpan.FromSeconds(20);

    public ZonePlan Plan { get; } = new(deployment, "ba", IsSynchronous: false, LeaseTtl: TimeSpan.FromMinutes(2), JobTtl: TimeSpan.FromMinutes(3));

    public bool AllowsExceptions => false;

    public async Task RunAsync(ZoneCluster cluster, ZoneRunResult result)
    {
        // The standby must receive the primary instance's last write, whose absence would reveal the loss.
        await cluster.ApplyAsync(InstanceCut);
        await cluster.AwaitReplicationAsync();
        double cutAt = await cluster.ApplyAsync(StandbyCut);
        await cluster.AwaitWritesAsync("a", cutAt);
        await cluster.AwaitGrantsAsync("a", cutAt);

        await cluster.ApplyAsync(new ZoneFault(ZoneFaultKind.KillDatabase));
        double promotedAt = await cluster.ApplyAsync(new ZoneFault(failover));
        await Task.WhenAll(Task.Delay(RemainingCut), cluster.AwaitWritesAsync("b", promotedAt), AwaitRivalAsync(cluster, cutAt, promotedAt));
        result.Notes.Add($"Writes in zone B resumed {cluster.Recorder.SecondsUntil(CallerOperation.Write, promotedAt):F1} s after the promotion.");

        await cluster.ApplyAsync(InstanceCut with { Kind = ZoneFaultKind.Reconnect });
        double reconnectedAt = await cluster.ApplyAsync(StandbyCut with { Kind = ZoneFaultKind.Reconnect });
        await cluster.AwaitWritesAsync("ab", reconnectedAt);
    }

    /// <summary>Waits until zone B has responded to a request for a lease that only the lost writes granted.</summary>
    private static Task AwaitRivalAsync(ZoneCluster cluster, double cutAt, double promotedAt)
    {
        HashSet<string> lost = [.. cluster.Recorder.Successes(CallerOperation.Lease, cutAt).Select(lease => lease.Name)];
        lost.Remove(ZoneWorkload.BusyName);
        return cluster.RequireAsync(() => cluster.Recorder.Observations.Any(IsResponse), "zone B responds to a request for a lease of zone A");

        bool IsResponse(CallerObservation seen) =>
            seen is { Caller: 'b', Operation: CallerOperation.Lease, Outcome: CallerOutcome.Succeeded or CallerOutcome.Denied }
            && seen.To > promotedAt && lost.Contains(seen.Name);
    }
}
