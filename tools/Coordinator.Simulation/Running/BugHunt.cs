using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Releases;

namespace Coordinator.Simulation.Running;

/// <summary>Each planted bug must be noticed, by an invariant that its page names, within a number of seeds.</summary>
internal static class BugHunt
{
    public static int Run(IReadOnlyList<PlantedBug> bugs, long limit, TextWriter output)
    {
        int missed = 0;
        foreach (PlantedBug bug in bugs)
        {
            (ulong? seed, string invariant) = PlantedProgram.With(bug).Hunt(limit);
            missed += seed is null ? 1 : 0;
            output.WriteLine(seed switch
            {
                null => $"NOT NOTICED: {bug.Name}. In {limit} seeds, and by nothing but: {invariant}",
                { } shows when shows == bug.Seed => $"{bug.Name}: {invariant}",
                _ => $"{bug.Name}: {invariant}, at seed {seed}. Seed {bug.Seed} shows it no longer: put the new one into its page.",
            });
        }
        output.WriteLine($"{bugs.Count - missed} of {bugs.Count} planted bugs were noticed");
        return missed == 0 ? 0 : 1;
    }

    /// <summary>In the program with the bug. The seed that is known is tried first, then the others of its kind.</summary>
    /// <returns>The first seed that shows the bug, and the invariant that has noticed; or which ones have, that prove nothing.</returns>
    public static (ulong? Seed, string Invariant) Hunt(PlantedBug bug, long limit)
    {
        var others = new SortedSet<string>(StringComparer.Ordinal);
        ulong first = bug.Seed >= ReleaseWorkload.FirstSeed ? ReleaseWorkload.FirstSeed : 1;
        foreach (ulong seed in Enumerable.Range(0, (int)limit).Select(seed => first + (ulong)seed).Prepend(bug.Seed))
        {
            try
            {
                SimulationRun.Run(seed, bug);
            }
            catch (InvariantViolation violation) when (bug.IsNoticedBy(violation))
            {
                return (seed, violation.Invariant);
            }
            catch (InvariantViolation violation)
            {
                others.Add(violation.Invariant);
            }
        }
        return (null, string.Join(", ", others));
    }
}
