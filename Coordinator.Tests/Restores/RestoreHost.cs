namespace Coordinator.Tests.Restores;

public enum RestoreHost
{
    ApplicationThroughDatabase,
    ApplicationDirect,
    EmbeddedSinglePeer,
    Embedded,
    OrleansShared,
    OrleansSeparate,
    Cluster,
}
