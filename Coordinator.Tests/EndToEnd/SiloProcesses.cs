namespace Coordinator.Tests.EndToEnd;

/// <summary>
/// The xUnit collection of tests that start server processes. The tests run sequentially, because each needs all CPU
/// cores to meet its timeouts.
/// </summary>
[CollectionDefinition(Name)]
public sealed class SiloProcesses
{
    public const string Name = "Silo processes";
}

/// <summary>
/// The xUnit collection of tests that start whole clusters. It is separate from <see cref="SiloProcesses"/> to shorten
/// the test run. xUnit runs the tests of a collection sequentially, so one combined collection would still be running
/// after all others had finished.
/// </summary>
[CollectionDefinition(Name)]
public sealed class ClusterProcessCollection
{
    public const string Name = "Silo processes of clusters";
}

/// <inheritdoc cref="ClusterProcessCollection"/>
[CollectionDefinition(Name)]
public sealed class MixedVersionCollection
{
    public const string Name = "Silo processes of two releases";
}
