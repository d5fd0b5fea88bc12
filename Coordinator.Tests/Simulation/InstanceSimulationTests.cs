using Coordinator.Simulation.Instances;
using Coordinator.Simulation.Running;

namespace Coordinator.Tests.Simulation;

/// <summary>Runs the seeds that simulate the lifecycle of application instances.</summary>
public sealed class InstanceSimulationTests
{
    [Fact]
    public void Healthy_instances_keep_their_locks_and_all_instances_recover() => AssertPass(count: 24, twice: false);

    [Fact]
    public void A_seed_produces_the_same_trace_twice() => AssertPass(count: 1, twice: true);

    private static void AssertPass(int count, bool twice)
    {
        using StringWriter output = new();
        Assert.True(SeedRunner.RunMany(InstanceSimulation.FirstSeed, count, twice, output) == 0, output.ToString());
    }
}
