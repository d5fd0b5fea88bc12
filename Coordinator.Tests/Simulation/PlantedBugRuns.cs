namespace Coordinator.Tests.Simulation;

/// <summary>
/// The xUnit collection of the planted bug tests. In the long test run, these tests use the CPU for minutes, one after
/// another. Making them a collection lets them start first and run in parallel with the tests that mostly wait.
/// </summary>
[CollectionDefinition(Name)]
public sealed class PlantedBugRuns
{
    public const string Name = "Planted bugs";
}
