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

    /// <summary><see cref="Direct"/> instances whose primary runs the previous release.</summary>
    MixedDirect,

    /// <summary><see cref="ThroughDatabase"/> instances whose primary runs the previous release.</summary>
    MixedThroughDatabase,
}
