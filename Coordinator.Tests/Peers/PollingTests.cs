using Coordinator.Peers.Loop;
using Coordinator.Server.OrleansHosting;
using Microsoft.Extensions.Time.Testing;

namespace Coordinator.Tests.Peers;

/// <summary>Tests the alignment of periodic work.</summary>
public sealed class PollingTests
{
    [Theory]
    [InlineData(500, 7_000, 500)]
    [InlineData(500, 7_003, 497)]
    [InlineData(500, 7_499, 1)]
    [InlineData(5_000, 7_720, 4_780)]
    [InlineData(200, 7_003, 200)]
    [InlineData(0, 7_003, 0)]
    [InlineData(-1, 7_003, -1)]
    public void Only_multiples_of_half_a_second_are_shortened_to_a_common_instant(int intervalMs, long nowMs, int expectedMs) =>
        Assert.Equal(TimeSpan.FromMilliseconds(expectedMs), PollIntervalAligner.Align(TimeSpan.FromMilliseconds(intervalMs), nowMs));

    [Theory]
    [InlineData(100, 100, 4)]
    [InlineData(1_000, 1_000, 2)]
    [InlineData(2_000, Timeout.Infinite, 1)]
    public void A_periodic_timer_of_Orleans_fires_at_most_twice_a_second(int dueMs, int periodMs, int expectedInTwoSeconds)
    {
        FakeTimeProvider time = new();
        int fired = 0;
        using ITimer timer = new OrleansTimerAligner(time)
            .CreateTimer(_ => fired++, null, TimeSpan.FromMilliseconds(dueMs), TimeSpan.FromMilliseconds(periodMs));

        time.Advance(TimeSpan.FromSeconds(2));

        Assert.Equal(expectedInTwoSeconds, fired);
    }
}
