namespace Coordinator.Tests.Simulation;

/// <summary>
/// The xUnit collection of the planted bug tests. In the long test run, these tests run sequentially and use the CPU
/// for minutes. As a collection, they can start first and run in parallel with other tests that are mostly idle.
/// </summary>
[CollectionDefinition(Name)]
public sealed class PlantedBugRuns
{
    public const string Name = "Planted bugs";
}
