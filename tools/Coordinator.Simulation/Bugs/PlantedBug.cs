using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Bugs;

/// <summary>
/// A bug that can be planted in a run to prove that an invariant detects it. The Markdown pages in this folder define
/// the bugs.
/// </summary>
internal sealed record PlantedBug
{
    public static readonly PlantedBug None = new();

    public string Name { get; init; } = "none";

    /// <summary>The rule that the bug breaks.</summary>
    public string Rule { get; init; } = "";

    /// <summary>
    /// The invariants of which one must detect the bug. A violation of any other invariant does not count.
    /// </summary>
    public IReadOnlyList<string> NoticedBy { get; init; } = [];

    /// <summary>The last seed that was known to expose the bug.</summary>
    public ulong Seed { get; init; } = 1;

    /// <summary>The source changes that introduce the bug. See <see cref="PlantedProgram"/>.</summary>
    public IReadOnlyList<SourceChange> Changes { get; init; } = [];

    /// <summary>
    /// The switches for a bug in the simulated storage. The comparison with PostgreSQL plants these bugs too.
    /// </summary>
    public StoragePlants Storage { get; init; } = StoragePlants.None;

    /// <summary>
    /// Whether only the client histories are checked, to test whether they are sufficient to detect the bug.
    /// </summary>
    public bool IsJudgedByHistoriesAlone { get; init; }

    public bool IsNoticedBy(InvariantViolation violation) => NoticedBy.Contains(violation.Invariant);
}
