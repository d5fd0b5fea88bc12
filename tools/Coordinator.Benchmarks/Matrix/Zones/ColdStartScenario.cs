namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>The only instance stops cleanly, and starts again after its database has slept.</summary>
internal sealed class ColdStartScenario(ZoneDeployment deployment) : IZoneScenario
{
    public ZonePlan Plan { get; } = new(deployment, "a", IsSynchronous: false, LeaseTtl: TimeSpan.FromMinutes(2), JobTtl: TimeSpan.FromMinutes(3));

    public bool AllowsExceptions => false;

    public async Task RunAsync(ZoneCluster cluster, ZoneRunResult result)
    {
        await cluster.ApplyAsync(new ZoneFault(ZoneFaultKind.Stop, "a"));
        await cluster.ApplyAsync(new ZoneFault(ZoneFaultKind.StopDatabase));
        await cluster.ApplyAsync(new ZoneFault(ZoneFaultKind.RestartDatabase));
        double startedAt = await cluster.ApplyAsync(new ZoneFault(ZoneFaultKind.Start, "a"));

        await cluster.AwaitGrantsAsync("a", startedAt);
        result.Notes.Add($"The first lock was granted {cluster.Recorder.SecondsUntil(CallerOperation.Lock, startedAt):F1} s after the start.");
    }
}
