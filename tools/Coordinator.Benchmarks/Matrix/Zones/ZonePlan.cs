namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>
/// The setup of one run. Zone A contains machine a and the database on machine d. Zone B contains machine b and the
/// standby on machine e. Machine c is in either zone.
/// </summary>
/// <param name="Instances">The machines that start before the first fault, in that order.</param>
internal sealed record ZonePlan(ZoneDeployment Deployment, string Instances, bool IsSynchronous, TimeSpan LeaseTtl, TimeSpan JobTtl)
{
    /// <summary>Whether the servers reveal neither their timeline nor their identifier, like Amazon Aurora.</summary>
    public bool HidesTimeline { get; init; }

    public bool IsInApplication => Deployment is ZoneDeployment.Direct or ZoneDeployment.ThroughDatabase;
}
