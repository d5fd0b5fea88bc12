namespace Coordinator.Tests.Guarantees.Deployments;

/// <summary>The deployments in which <see cref="DeploymentContract"/> runs.</summary>
public enum DeploymentKind
{
    DatabasePerPeer,
    SharedDatabase,
    SingleServer,
    ClusterHost,
    EmbeddedHost,
    Direct,
    ThroughDatabase,
    OwnSilos,
}
