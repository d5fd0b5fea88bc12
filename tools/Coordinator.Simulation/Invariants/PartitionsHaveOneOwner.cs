using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Partitions;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// Checks that a partition never runs on two members (safety rule 31), and that all partitions eventually run with
/// counts that differ by at most one.
/// </summary>
internal sealed class PartitionsHaveOneOwner : Invariant
{
    private const string Title = "partitions have one owner";

    protected override string Name => Title;

    /// <summary>Checks a partition whose work has just started.</summary>
    public static void Check(SimulatedWorld world, string partition)
    {
        string[] owners =
            [.. world.Clients.OfType<SimulatedPartitionHost>().Where(one => one.Process.Working.Contains(partition)).Select(one => one.Process.Id)];
        if (owners.Length > 1)
            throw new InvariantViolationException(Title, $"partition {partition} runs on {string.Join(" and ", owners)}");
    }

    public override string? FindMissingNotification(SimulatedWorld world)
    {
        SimulatedPartitionHost[] instances = [.. world.Clients.OfType<SimulatedPartitionHost>()];
        int[] counts = [.. instances.Select(one => one.Process.Working.Count())];
        bool isCovered = instances.SelectMany(one => one.Process.Working).Order(StringComparer.Ordinal)
            .SequenceEqual(Client.Partitions.PartitionSet.OfCount(PartitionWorkload.Count).Names);
        return counts.Length == 0 || (isCovered && counts.Max() - counts.Min() <= 1)
            ? null
            : $"the partitions are not spread completely and evenly: {string.Join("; ", instances.Select(one => one.Describe()))}";
    }
}
