using Coordinator.Simulation.Registers;

namespace Coordinator.Tests.Simulation;

public sealed class RegisterSimulationTests
{
    [Fact]
    public void The_quorum_register_is_linearizable_and_survives_an_emptied_database()
    {
        int writes = 0;
        Assert.All(Enumerable.Range(1, 1_000), seed => writes += RegisterSimulation.Run((ulong)seed));

        // Each run makes five writes after its failures have ended.
        Assert.True(writes > 10_000, $"Only {writes} writes took effect.");
    }
}
