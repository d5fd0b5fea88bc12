using Coordinator.Simulation.Clients;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Rollouts;

namespace Coordinator.Simulation.Partitions;

/// <summary>Defines the seeds that simulate a partitioned service in the rollout scenario.</summary>
internal static class PartitionWorkload
{
    public const ulong FirstSeed = 2_000_000_000;
    public const string Service = "partitioned";
    public const int Count = 9;

    private const int UsualClients = 2;
    private const int Instances = 4;

    public static Scenario Of(Scenario drawn) => RolloutWorkload.Of(drawn) with { Clients = UsualClients + Instances };

    /// <summary>Creates an instance, or returns <see langword="null"/> for an ordinary client.</summary>
    public static SimulatedClient? CreateClient(SimulatedWorld world, int number, NodeClock clock, Prng random) =>
        number < UsualClients ? null : new SimulatedPartitionHost(world, number, clock, random.Fork());
}
