using Coordinator.Simulation.Bugs;
using Coordinator.Simulation.Engine;

namespace Coordinator.Simulation.Running;

/// <summary>
/// Reports the invariant that a failing run violated, with the commands that replay and shrink the run.
/// </summary>
internal static class FailingRunReporter
{
    private const string Program = "dotnet run -c Release --project tools/Coordinator.Simulation --";

    public static string ReplayCommand(ulong seed, PlantedBug bug, RetainedFaultsAndClients reduction) =>
        $"{Program} --seed {seed}{Planted(bug)}{reduction.ToArguments()} --trace";

    public static string ShrinkCommand(ulong seed, PlantedBug bug) => $"{Program} --shrink {seed}{Planted(bug)}";

    public static void Print(ulong seed, PlantedBug bug, RetainedFaultsAndClients reduction, InvariantViolationException violation, TextWriter output)
    {
        output.WriteLine($"seed {seed}: {violation.Message}");
        if (violation.InnerException is { } inner)
            output.WriteLine(inner);
        output.WriteLine($"replay: {ReplayCommand(seed, bug, reduction)}");
        output.WriteLine($"shrink: {ShrinkCommand(seed, bug)}");
    }

    private static string Planted(PlantedBug bug) => bug == PlantedBug.None ? "" : $" --only \"{bug.Name}\"";
}
