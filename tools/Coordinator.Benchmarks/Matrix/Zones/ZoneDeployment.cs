namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>The deployments in which all peers share one database.</summary>
internal enum ZoneDeployment
{
    /// <summary>Application instances with direct connections.</summary>
    Direct,

    /// <summary>Application instances that share only their database.</summary>
    ThroughDatabase,

    /// <summary>Servers of the Orleans host. Each machine also runs a client of its server.</summary>
    OrleansShared,

    /// <summary>An application's own silos with <c>UseCoordinator</c>.</summary>
    OwnSilos,
}
