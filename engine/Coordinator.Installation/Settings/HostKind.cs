namespace Coordinator.Installation;

/// <summary>What runs the peers: the option Coordinator:Host.</summary>
internal enum HostKind
{
    /// <summary>Peers are grains; silos find each other by the database that they share.</summary>
    Orleans,

    /// <summary>All peers in one process, and no other silos.</summary>
    Embedded,

    /// <summary>A fixed list of silos, each with a database of its own and links to the others.</summary>
    Cluster,
}
