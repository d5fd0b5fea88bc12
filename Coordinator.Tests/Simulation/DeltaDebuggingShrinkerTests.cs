using Coordinator.Simulation.Running;

namespace Coordinator.Tests.Simulation;

public sealed class DeltaDebuggingShrinkerTests
{
    private static readonly int[] Hundred = [.. Enumerable.Range(0, 100)];

    [Fact]
    public void Minimizing_keeps_the_required_items_and_drops_all_others()
    {
        IReadOnlyList<int> smallest = DeltaDebuggingShrinker.Minimize(Hundred, some => some.Contains(17) && some.Contains(63) && some.Contains(64));
        Assert.Equal([17, 63, 64], smallest);
    }

    [Fact]
    public void Minimizing_returns_nothing_if_no_item_is_required() => Assert.Empty(DeltaDebuggingShrinker.Minimize(Hundred, _ => true));

    [Fact]
    public void Minimizing_keeps_everything_if_all_items_are_required() =>
        Assert.Equal(Hundred, DeltaDebuggingShrinker.Minimize(Hundred, some => some.Count == Hundred.Length));

    [Fact]
    public void No_single_item_can_be_removed_from_the_minimized_result()
    {
        IReadOnlyList<int> smallest = DeltaDebuggingShrinker.Minimize(Hundred, Fails);
        Assert.True(Fails(smallest));
        Assert.All(smallest, item => Assert.False(Fails([.. smallest.Except([item])])));

        // The predicate fails for two independent sets of items, neither of which is a subset of the other.
        static bool Fails(IReadOnlyList<int> some) => some.Count(item => item % 7 == 0) >= 5 || (some.Contains(1) && some.Contains(98));
    }
}
