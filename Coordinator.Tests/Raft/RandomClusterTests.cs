using Xunit.Abstractions;

namespace Coordinator.Tests.Raft;

/// <summary>Tests that random faults violate no safety property and that the cluster recovers when they end.</summary>
public sealed class RandomClusterTests(ITestOutputHelper output)
{
    private const int Seeds = 40;
    private const int Steps = 6000;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Slow")]
    public void Safety_holds_under_message_loss_reordering_crashes_compaction_and_membership_changes(bool changesMembers)
    {
        SortedDictionary<string, int> totals = [];
        TestSeeds.Run(1, Seeds, seed =>
        {
            RandomCluster cluster = new(seed, changesMembers);
            cluster.Run(Steps);
            cluster.HealAndConverge();
            foreach ((string what, int count) in cluster.Events)
            {
                totals[what] = totals.GetValueOrDefault(what) + count;
            }
        });
        if (!TestSeeds.AreAll)
        {
            return;
        }

        output.WriteLine($"{Seeds} seeds: {string.Join(", ", totals.Select(t => $"{t.Key} {t.Value}"))}");
        string[] mustHappen = ["crash", "start", "lost", "doubled", "reordered", "elections", "committed"];
        Assert.All(mustHappen, what => Assert.True(totals.GetValueOrDefault(what) >= Seeds, $"{what} hardly happened"));
        Assert.True(totals.GetValueOrDefault("snapshot") >= Seeds / 2, "too few snapshots were sent");
        Assert.True(!changesMembers || totals.GetValueOrDefault("change") >= Seeds, "members hardly changed");
    }
}
