using Coordinator.Simulation.Cluster;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Faults;

/// <summary>
/// Generates all faults of a run before it starts. A fault's number depends only on the seed, not on which faults are
/// omitted from the run.
/// </summary>
internal static class FaultPlanGenerator
{
    /// <summary>
    /// The kinds of faults that deliver a client's request late. They occur in every run with faults, in addition to
    /// the kinds that the scenario selects.
    /// </summary>
    public static readonly FaultKind[] LateBytes = [FaultKind.LateWrite, FaultKind.LateDowngrade];

    public static IReadOnlyList<PlannedFault> Draw(Scenario scenario, Prng random)
    {
        var plan = new List<PlannedFault>();
        if (scenario.Faults.Count == 0)
            return plan;
        for (long atUs = NextUs(0); atUs < scenario.SafetyUs; atUs = NextUs(atUs))
            plan.Add(new PlannedFault(plan.Count + 1, atUs, random.Pick(scenario.Faults), random.Next()));
        for (long atUs = NextUs(0); atUs < scenario.SafetyUs; atUs = NextUs(NextUs(atUs)))
            plan.Add(new PlannedFault(plan.Count + 1, atUs, random.Pick(LateBytes), random.Next()));
        return plan;

        long NextUs(long beforeUs) => beforeUs + random.Between(1, 2 * scenario.FaultIntervalUs);
    }
}
