namespace Coordinator.Tests.Guarantees;

/// <summary>The xUnit collection of the tests that depend on the default timeouts. Each test runs alone.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class AvailabilityRuns
{
    public const string Name = "Availability";
}
