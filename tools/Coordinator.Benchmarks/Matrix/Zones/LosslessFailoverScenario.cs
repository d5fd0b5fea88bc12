namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>A restart or a lossless failover while all instances run. Every grant must stay held.</summary>
/// <param name="stop">The fault that stops the database.</param>
/// <param name="start">The step that starts it again, or promotes its synchronous standby.</param>
internal sealed class LosslessFailoverScenario(ZoneDeployment deployment, ZoneFaultKind stop, ZoneFaultKind start) : IZoneScenario
{
    /// <summary>A time that exceeds both the session TTL and the wait for an unresponsive instance.</summary>
    private const double ObservedSeconds = 17;

    public ZonePlan Plan { get; } =
        new(deployment, "ba", IsSynchronous: start == ZoneFaultKind.Promote, LeaseTtl: TimeSpan.FromMinutes(2), JobTtl: TimeSpan.FromMinutes(3));

    public bool AllowsExceptions => false;

    public async Task RunAsync(ZoneCluster cluster, ZoneRunResult result)
    {
        ZoneRecorder recorder = cluster.Recorder;
        double failedAt = recorder.Now;
        HashSet<long> tokens = [.. recorder.Successes(CallerOperation.Lock, after: 0).Select(grant => grant.Number)];
        await cluster.ApplyAsync(new ZoneFault(stop));
        double promotedAt = await cluster.ApplyAsync(new ZoneFault(start));

        IEnumerable<CallerObservation> losses = recorder.Observations.Where(seen => seen.Outcome == CallerOutcome.Lost && seen.To > failedAt);
        await cluster.RequireAsync(() => losses.Any() || recorder.Observations.Any(HasSurvived), "a lock outlasts the failover or is lost");
        DatabaseOutage outage = new(failedAt, promotedAt);
        foreach (CallerObservation loss in losses.Where(loss => loss.Operation != CallerOperation.Lock || !outage.Explains(loss.To, Plan.IsInApplication)))
            result.LostGrants.Add($"{loss.Caller} lost the {loss.Operation} '{loss.Name}' {loss.To - failedAt:F1} s after the database failed.");
        if (result.LostGrants.Count > 0)
            return;

        await cluster.AwaitWritesAsync(Plan.Instances, promotedAt);
        await cluster.AwaitGrantsAsync(Plan.Instances, promotedAt);
        result.Notes.Add(
            $"The outage took {outage.Seconds:F1} s. After it, writes resumed in {recorder.SecondsUntil(CallerOperation.Write, promotedAt):F1} s, "
            + $"and granting in {recorder.SecondsUntil(CallerOperation.Lock, promotedAt):F1} s.");

        bool HasSurvived(CallerObservation seen) =>
            seen is { Operation: CallerOperation.Lock, Outcome: CallerOutcome.Held }
            && tokens.Contains(seen.Number) && seen.From > promotedAt + ObservedSeconds;
    }
}
