using Coordinator.Simulation.Bugs;
using Xunit.Abstractions;

namespace Coordinator.Tests.Simulation;

/// <summary>
/// Tests that the simulator detects a selection of the planted bugs, each by an invariant that its description lists.
/// The simulator's <c>--bugs</c> command checks all of them.
/// </summary>
[Collection(PlantedBugRuns.Name)]
public sealed class PlantedBugTests(ITestOutputHelper output)
{
    /// <summary>
    /// The number of seeds to try if the seed in a bug's description file no longer exposes the bug after a code
    /// change. Nearly every bug appears within this many seeds.
    /// </summary>
    private const long MaxSeeds = 50;

    [Theory]
    [Trait("Category", "Slow")]
    [InlineData("a peer votes for an outdated log")]
    [InlineData("a write is acknowledged before it is durable")]
    public void A_planted_bug_is_detected_by_one_of_its_expected_invariants(string name) => AssertNoticed(name);

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("a session deadline is measured from the response")]
    [InlineData("failover waits for a lost standby")]
    [InlineData("a takeover waits 15 s")]
    [InlineData("the unchanged row of a paused primary counts as a takeover")]
    [InlineData("a peer that lost nothing concludes that no host lost anything")]
    [InlineData("the client closes a session under running work")]
    [InlineData("a third party hands over without asking the leader")]
    [InlineData("a register copy breaks its promise")]
    [InlineData("a partition is released before its work has ended")]
    [InlineData("a rollout is published in two transactions")]
    [InlineData("a watch delivers a revision twice")]
    [InlineData("a fencing token is reused")]
    [InlineData("an unknown write outcome is treated as success")]
    public void Planted_bugs_of_every_component_are_detected(string name) => AssertNoticed(name);

    [Fact]
    public void The_source_contains_the_lines_that_each_planted_bug_changes()
    {
        var problems = new List<string>();
        foreach (PlantedBug bug in PlantedBugCatalog.All)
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
        PlantedBug bug = PlantedBugCatalog.Named(name);
        (ulong? seed, string others) = PlantedBugBuild.With(bug).Hunt(MaxSeeds);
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
