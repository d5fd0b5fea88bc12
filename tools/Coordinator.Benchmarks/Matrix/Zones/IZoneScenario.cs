namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>A setup and a sequence of faults that includes one failover of the database.</summary>
internal interface IZoneScenario
{
    ZonePlan Plan { get; }

    /// <summary>Whether the faults can cause an exception on the guarantees page.</summary>
    bool AllowsExceptions { get; }

    /// <summary>Injects the faults into a started cluster, and waits until service has resumed.</summary>
    /// <exception cref="TimeoutException">Service did not resume.</exception>
    Task RunAsync(ZoneCluster cluster, ZoneRunResult result);
}
