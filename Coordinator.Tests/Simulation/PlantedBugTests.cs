using Coordinator.Simulation.Bugs;
using Xunit.Abstractions;

namespace Coordinator.Tests.Simulation;

/// <summary>
/// Tests that the simulator detects every deliberately planted bug. Each bug must violate one of the invariants that
/// are listed in the bug's description file.
/// </summary>
[Collection(PlantedBugRuns.Name)]
public sealed class PlantedBugTests(ITestOutputHelper output)
{
    /// <summary>
    /// The number of seeds to try if the seed in a bug's description file no longer exposes the bug after a code
    /// change. Nearly every bug appears within this many seeds.
    /// </summary>
    private const long MaxSeeds = 50;

    /// <summary>
    /// The two planted bugs that the regular test run checks: one in the product's source code and one in the simulated
    /// storage.
    /// </summary>
    private static readonly string[] Everyday = ["a peer votes for an outdated log", "a write is acknowledged before it is durable"];

    /// <summary>
    /// Planted bugs that these tests skip, because only one seed in hundreds or thousands exposes them. Most of these
    /// bugs require a rare situation, in which a database is rolled back while only one durability marker remains. The
    /// simulator's <c>--bugs</c> command searches for these bugs, and StorageComparisonTests covers each rollback rule
    /// individually.
    /// </summary>
    private static readonly string[] Rare =
    [
        "storage without a membership is trusted",
        "the rollback check does not wait for other peers",
        "the durability marker file is ignored",
        "the rollback check accepts any database timeline",
        "the durability markers of other peers are not loaded",
        "a stored log tail is treated as committed",
        "lost leadership is reported as a definite failure",
    ];

    public static TheoryData<string> Few => [.. Everyday];

    /// <summary>A different third each day, because each bug takes seconds to compile.</summary>
    public static TheoryData<string> Others =>
        [.. TestSeeds.ShareOfToday(PlantedBugs.All.Select(bug => bug.Name).Except([.. Everyday, .. Rare]), days: 3)];

    [Theory]
    [MemberData(nameof(Few))]
    [Trait("Category", "Slow")]
    public void A_planted_bug_is_detected_by_one_of_its_expected_invariants(string name) => AssertNoticed(name);

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(Others))]
    public void The_planted_bugs_of_the_day_are_detected_by_their_expected_invariants(string name) => AssertNoticed(name);

    [Fact]
    public void The_source_contains_the_lines_that_each_planted_bug_changes()
    {
        var problems = new List<string>();
        foreach (PlantedBug bug in PlantedBugs.All)
        {
            try
            {
                ProjectCompiler.Change(bug.Changes);
            }
            catch (Exception missing) when (missing is InvalidOperationException or IOException)
            {
                problems.Add($"{bug.Name}: {missing.Message}");
            }
        }
        Assert.True(problems.Count == 0, string.Join("\n\n", problems));
    }

    private void AssertNoticed(string name)
    {
        PlantedBug bug = PlantedBugs.Named(name);
        (ulong? seed, string others) = PlantedProgram.With(bug).Hunt(MaxSeeds);
        Assert.True(seed is not null, $"""
            "{name}" is no longer noticed by {string.Join(" or ", bug.NoticedBy)}: not at seed {bug.Seed}, nor at 1 to {MaxSeeds}, where only this was violated: {others}.
            Look for another seed, and put it into the bug's page in tools/Coordinator.Simulation/Bugs:
            dotnet run -c Release --project tools/Coordinator.Simulation -- --bugs --only "{name}"
            If there is none, the invariant is blind to it, or the code is now safe without the line that the bug changes.
            """);
        if (seed != bug.Seed)
            output.WriteLine($"Seed {bug.Seed} shows it no longer, and the search takes time: put seed {seed} into its page.");
    }
}
