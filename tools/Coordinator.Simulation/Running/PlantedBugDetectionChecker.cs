using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Failover;
using Coordinator.Simulation.Instances;
using Coordinator.Simulation.Partitions;
using Coordinator.Simulation.Registers;
using Coordinator.Simulation.Rollouts;
using Coordinator.Simulation.Takeovers;
using Coordinator.Simulation.Work;
using Coordinator.Simulation.Zones;

namespace Coordinator.Simulation.Running;

/// <summary>
/// Verifies that each deliberately planted bug is detected within a limited number of seeds, by one of the invariants
/// that the bug's Markdown description names.
/// </summary>
internal static class PlantedBugDetectionChecker
{
    public static int Run(IReadOnlyList<PlantedBug> bugs, long limit, TextWriter output)
    {
        int missed = 0;
        foreach (PlantedBug bug in bugs)
        {
            (ulong? seed, string invariant) = PlantedBugBuild.With(bug).Hunt(limit);
            missed += seed is null ? 1 : 0;
            output.WriteLine(seed switch
            {
                null => $"NOT DETECTED: {bug.Name}. Searched {limit} seeds. Other violated invariants: {invariant}",
                { } shows when shows == bug.Seed => $"{bug.Name}: {invariant}",
                _ => $"{bug.Name}: {invariant}, at seed {seed}. Seed {bug.Seed} no longer exposes the bug. Update the seed on its page.",
            });
        }
        output.WriteLine($"{bugs.Count - missed} of {bugs.Count} planted bugs were detected");
        return missed == 0 ? 0 : 1;
    }

    /// <summary>
    /// Searches for a seed that exposes a planted bug. The method tries the known seed first, and then the other seeds
    /// of the same range. It must run in the assembly load context that contains the bug.
    /// </summary>
    /// <returns>
    /// The first seed that exposes the bug, and the invariant that detected the bug. If no seed exposes the bug, the
    /// result has a <see langword="null"/> seed and the names of any other invariants that were violated.
    /// </returns>
    public static (ulong? Seed, string Invariant) Hunt(PlantedBug bug, long limit)
    {
        var others = new SortedSet<string>(StringComparer.Ordinal);
        ulong first = bug.Seed >= WorkSimulation.FirstSeed ? WorkSimulation.FirstSeed
            : bug.Seed >= ZoneSimulation.FirstSeed ? ZoneSimulation.FirstSeed
            : bug.Seed >= TakeoverSimulation.FirstSeed ? TakeoverSimulation.FirstSeed
            : bug.Seed >= InstanceSimulation.FirstSeed ? InstanceSimulation.FirstSeed
            : bug.Seed >= PaxosRegisterSimulation.FirstSeed ? PaxosRegisterSimulation.FirstSeed
            : bug.Seed >= FailoverSimulation.FirstSeed ? FailoverSimulation.FirstSeed
            : bug.Seed >= PartitionWorkload.FirstSeed ? PartitionWorkload.FirstSeed
            : bug.Seed >= RolloutWorkload.FirstSeed ? RolloutWorkload.FirstSeed
            : bug.Seed >= Scenario.OrderedReleasesFrom ? Scenario.OrderedReleasesFrom
            : bug.Seed >= Scenario.ArchiveFrom ? Scenario.ArchiveFrom
            : bug.Seed >= Scenario.HiddenRollbacksFrom ? Scenario.HiddenRollbacksFrom : 1;
        foreach (ulong seed in Enumerable.Range(0, (int)limit).Select(seed => first + (ulong)seed).Prepend(bug.Seed))
        {
            try
            {
                SimulationRun.Run(seed, bug);
            }
            catch (InvariantViolationException violation) when (bug.IsNoticedBy(violation))
            {
                return (seed, violation.Invariant);
            }
            catch (InvariantViolationException violation)
            {
                others.Add(violation.Invariant);
            }
        }
        return (null, string.Join(", ", others));
    }
}
