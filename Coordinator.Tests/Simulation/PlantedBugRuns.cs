namespace Coordinator.Tests.Simulation;

/// <summary>
/// In the long test run, these tests compute for minutes in sequence. As a collection they start first, in parallel
/// with the tests that mostly wait.
/// </summary>
[CollectionDefinition(Name)]
public sealed class PlantedBugRuns
{
    public const string Name = "Planted bugs";
}
