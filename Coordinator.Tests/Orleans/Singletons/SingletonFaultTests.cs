using Coordinator.Tests.Integrations;

namespace Coordinator.Tests.Orleans.Singletons;

/// <summary>Runs singleton grains on real silos through seeded sequences of failures.</summary>
[Trait("Category", "Long")]
public sealed class SingletonFaultTests(InProcessGroupFixture coordinator) : IClassFixture<InProcessGroupFixture>
{
    [Fact]
    public Task A_singleton_runs_once_and_its_absence_is_reported() => TestSeeds.RunAsync(1, 1, seed => RunAsync(seed, rounds: 1));

    [Fact]
    [Trait("Category", "Extended")]
    public Task A_singleton_runs_once_in_longer_sequences() => TestSeeds.RunAsync(2, 3, seed => RunAsync(seed, rounds: 3));

    private async Task RunAsync(int seed, int rounds)
    {
        await using SingletonFaultRun run = new(coordinator, seed, $"{seed}-{rounds}");
        await run.RunAsync(rounds);
    }
}
