using Coordinator.Benchmarks;

namespace Coordinator.Tests.Benchmarks;

public sealed class AlternatingRoundsTests
{
    [Fact]
    public async Task Every_second_round_is_reversed_and_results_stay_with_their_subject()
    {
        List<string> order = [];

        List<string>[] results = await AlternatingRounds.MeasureAsync(["a", "b", "c"], rounds: 4, (subject, round) =>
        {
            order.Add(subject);
            return Task.FromResult($"{subject}{round}");
        });

        Assert.Equal(["abc", "cba", "abc", "cba"], order.Chunk(3).Select(round => string.Concat(round)));
        Assert.Equal(["a0 a1 a2 a3", "b0 b1 b2 b3", "c0 c1 c2 c3"], results.Select(rounds => string.Join(' ', rounds)));
    }
}
