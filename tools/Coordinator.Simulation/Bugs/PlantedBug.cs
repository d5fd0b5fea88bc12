using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Bugs;

/// <summary>A bug that a run can have, to prove that some invariant notices it. The pages beside this file describe them.</summary>
internal sealed record PlantedBug
{
    public static readonly PlantedBug None = new();

    public string Name { get; init; } = "none";

    /// <summary>The rule that the bug breaks.</summary>
    public string Rule { get; init; } = "";

    /// <summary>One of these invariants has to notice it: a violation of another one proves nothing.</summary>
    public IReadOnlyList<string> NoticedBy { get; init; } = [];

    /// <summary>The seed that was last known to show it.</summary>
    public ulong Seed { get; init; } = 1;

    /// <summary>Lines of the source that are wrong in a program with this bug: see <see cref="PlantedProgram"/>.</summary>
    public IReadOnlyList<SourceChange> Changes { get; init; } = [];

    /// <summary>For a bug of the simulated storage, which the comparison with PostgreSQL plants too.</summary>
    public StoragePlants Storage { get; init; } = StoragePlants.None;

    /// <summary>Whoever planted it wants to know whether what clients saw would have been enough to notice it.</summary>
    public bool IsJudgedByHistoriesAlone { get; init; }

    public bool IsNoticedBy(InvariantViolation violation) => NoticedBy.Contains(violation.Invariant);
}
