using Coordinator.Simulation.Bugs;

namespace Coordinator.Tests.Simulation;

/// <summary>
/// Tests that the histories of client requests and responses are enough to detect deliberately planted bugs. All of the
/// simulator's internal invariants are disabled, so only the linearizability check can find the bugs.
/// </summary>
public sealed class ClientHistoryTests
{
    /// <summary>
    /// The maximum number of seeds to try when searching for a bug. The limit is far higher than currently needed,
    /// because any code change alters which seeds expose a bug.
    /// </summary>
    private const long MaxSeeds = 300;

    [Theory]
    [Trait("Category", "Long")]
    // Bugs that lose writes.
    [InlineData("a command is acknowledged before it commits", 1UL)]
    // Bugs that apply a write twice.
    [InlineData("a retried request is executed twice", 1UL)]
    [InlineData("a request is retried without a session", 1UL)]
    // Bugs that ignore a transaction's conditions.
    [InlineData("a transaction always runs its success branch", 3UL)]
    // Bugs that grant a lock that is no longer requested, or that another client still holds.
    [InlineData("a canceled wait stays in the queue", 3UL)]
    [InlineData("a fencing token is reused", 1UL)]
    [InlineData("a lock is granted to an ended session", 21UL)]
    [InlineData("sessions expire early", 5UL)]
    [Trait("Category", "Extended")]
    public void Client_histories_alone_detect_a_planted_bug(string name, ulong seed)
    {
        PlantedBug bug = PlantedBugCatalog.Named(name) with
        {
            IsJudgedByHistoriesAlone = true,
            NoticedBy = ["linearizable histories"],
            Seed = seed,
        };
        Assert.NotNull(PlantedBugBuild.With(bug).Hunt(MaxSeeds).Seed);
    }
}
