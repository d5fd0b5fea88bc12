namespace Coordinator.Grains.Storage;

/// <summary>A database that is a silo's and takes part in a cluster from here on.</summary>
internal sealed record JoiningCluster(Guid ClusterId, int Groups, StoredSilo Silo);
