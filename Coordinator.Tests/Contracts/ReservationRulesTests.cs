using Coordinator.Contracts;

namespace Coordinator.Tests.Contracts;

public sealed class ReservationRulesTests
{
    private const long Second = 1_000_000;

    [Theory]
    [InlineData(0, 0, 250_000)]
    [InlineData(1, 1, 500_000)]
    [InlineData(0, Second, 1_500_000)]
    [InlineData(0, 4 * Second, 6 * Second)]
    [InlineData(100_000, Second, 1_500_000)]
    [InlineData(0, 6_400 * Second, 6_464 * Second)]
    [InlineData(0, long.MaxValue, long.MaxValue)]
    public void The_yield_interval_of_a_multi_lock_request_grows_up_to_64_seconds(long sinceUs, long nowUs, long expectedUs) =>
        Assert.Equal(expectedUs, ReservationRules.NextYieldUs(sinceUs, nowUs));
}
