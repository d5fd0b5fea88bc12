using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Registers;

namespace Coordinator.Tests.Simulation;

public sealed class RegisterSimulationTests
{
    [Fact]
    public void The_quorum_register_is_linearizable_and_survives_an_emptied_database()
    {
        int writes = 0;
        Assert.All(Enumerable.Range(0, 1_000), seed => writes += new RegisterSimulation(RegisterSimulation.FirstSeed + (ulong)seed, new EventQueue()).Run());

        // Each run makes five writes after its failures have ended.
        Assert.True(writes > 10_000, $"Only {writes} writes took effect.");
    }
}
