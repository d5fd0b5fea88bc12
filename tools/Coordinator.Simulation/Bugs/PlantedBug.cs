using Coordinator.Simulation.Engine;
using Coordinator.Simulation.Storage;

namespace Coordinator.Simulation.Bugs;

/// <summary>
/// A deliberate bug that can be inserted into a simulation run to prove that an invariant detects the bug. The Markdown
/// pages in this folder define the bugs.
/// </summary>
internal sealed record PlantedBug
{
    public static readonly PlantedBug None = new();

    public string Name { get; init; } = "none";

    /// <summary>The safety rule that the bug breaks.</summary>
    public string Rule { get; init; } = "";

    /// <summary>
    /// The names of the invariants that are expected to detect the bug. The bug counts as detected only if one of them
    /// is violated.
    /// </summary>
    public IReadOnlyList<string> NoticedBy { get; init; } = [];

    /// <summary>The last seed that was known to expose the bug.</summary>
    public ulong Seed { get; init; } = 1;

    /// <summary>The source changes that introduce the bug. See <see cref="PlantedBugBuild"/>.</summary>
    public IReadOnlyList<SourceChange> Changes { get; init; } = [];

    /// <summary>
    /// The switches that enable this bug in the simulated storage. Bugs in the product's source code use no switches.
    /// The tests that compare the simulated storage with PostgreSQL use these switches too.
    /// </summary>
    public PlantedStorageBugs Storage { get; init; } = PlantedStorageBugs.None;

    /// <summary>
    /// Whether the simulator checks only the client histories and skips the invariants that inspect the servers. This
    /// mode tests whether clients can observe the bug.
    /// </summary>
    public bool IsJudgedByHistoriesAlone { get; init; }

    public bool IsNoticedBy(InvariantViolationException violation) => NoticedBy.Contains(violation.Invariant);
}
