namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// The collection of tests that start servers. They run sequentially, because each needs the machine's cores to meet
/// its timeouts.
/// </summary>
[CollectionDefinition(Name)]
public sealed class SiloProcesses
{
    public const string Name = "Silo processes";
}

/// <summary>
/// The collection of sequential tests that start whole clusters. It is separate from <see cref="SiloProcesses"/>
/// because each collection gets one core. This collection starts when another finishes, whereas a combined collection
/// would keep running alone at the end.
/// </summary>
[CollectionDefinition(Name)]
public sealed class SiloProcessesOfClusters
{
    public const string Name = "Silo processes of clusters";
}

/// <inheritdoc cref="SiloProcessesOfClusters"/>
[CollectionDefinition(Name)]
public sealed class SiloProcessesOfTwoReleases
{
    public const string Name = "Silo processes of two releases";
}
