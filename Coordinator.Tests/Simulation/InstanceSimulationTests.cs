using Coordinator.Simulation.Instances;
using Coordinator.Simulation.Running;
using Coordinator.Simulation.Takeovers;
using Coordinator.Simulation.Zones;

namespace Coordinator.Tests.Simulation;

/// <summary>Runs the seeds that simulate the lifecycle of application instances.</summary>
public sealed class InstanceSimulationTests
{
    [Fact]
    public void Healthy_instances_keep_their_locks_and_all_instances_recover() => AssertPass(InstanceSimulation.FirstSeed, count: 24, twice: false);

    [Fact]
    public void Long_takeovers_extend_only_sessions_that_cannot_expire() => AssertPass(TakeoverSimulation.FirstSeed, count: 12, twice: false);

    [Fact]
    public void No_failover_between_zones_gives_a_grant_two_holders() => AssertPass(ZoneSimulation.FirstSeed, count: 12, twice: false);

    [Theory]
    [InlineData(InstanceSimulation.FirstSeed)]
    [InlineData(TakeoverSimulation.FirstSeed)]
    [InlineData(ZoneSimulation.FirstSeed)]
    public void A_seed_produces_the_same_trace_twice(ulong seed) => AssertPass(seed, count: 1, twice: true);

    private static void AssertPass(ulong firstSeed, int count, bool twice)
    {
        using StringWriter output = new();
        Assert.True(SeedRunner.RunMany(firstSeed, count, twice, output) == 0, output.ToString());
    }
}
