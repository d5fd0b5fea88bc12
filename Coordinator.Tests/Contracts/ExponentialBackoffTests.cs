using Coordinator.Contracts;

namespace Coordinator.Tests.Contracts;

public sealed class ExponentialBackoffTests
{
    [Fact]
    public void A_seed_determines_the_jitter()
    {
        ExponentialBackoff backoff = new(TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(3), new Random(7));
        Random same = new(7);

        Assert.Equal(TimeSpan.FromSeconds(2) * (0.5 + (same.NextDouble() / 2)), backoff.DelayBefore(retry: 2));
        Assert.Equal(TimeSpan.FromSeconds(3) * (0.5 + (same.NextDouble() / 2)), backoff.DelayBefore(retry: 9));
        Assert.Equal(TimeSpan.FromSeconds(4) * (1 + (same.NextDouble() / 2)), backoff.Spread(TimeSpan.FromSeconds(4)));
    }

    [Fact]
    public void Delays_double_up_to_the_maximum_and_restart_after_a_reset()
    {
        ExponentialBackoff backoff = new(TimeSpan.FromMilliseconds(50), TimeSpan.FromMilliseconds(300));

        Assert.Equal([50, 100, 200, 300, 300], Enumerable.Range(0, 5).Select(_ => backoff.NextDelay().TotalMilliseconds).ToArray());
        backoff.Reset();
        Assert.Equal(TimeSpan.FromMilliseconds(50), backoff.NextDelay());
    }

    [Theory]
    [InlineData(34)]
    [InlineData(int.MaxValue)]
    public void A_delay_beyond_the_range_of_TimeSpan_is_capped(int doublings)
    {
        Assert.Equal(TimeSpan.FromDays(1), ExponentialBackoff.GetDelay(TimeSpan.FromMinutes(1), TimeSpan.FromDays(1), doublings));
        Assert.Equal(TimeSpan.Zero, ExponentialBackoff.GetDelay(TimeSpan.Zero, TimeSpan.FromDays(1), doublings));
    }

    [Fact]
    public void Jitter_covers_the_range_from_half_of_the_delay_to_all_of_it()
    {
        Random random = new(1);

        double[] seconds = [.. Enumerable.Range(0, 1000).Select(_ => ExponentialBackoff.ApplyJitter(TimeSpan.FromSeconds(100), random).TotalSeconds)];

        Assert.InRange(seconds.Min(), 50, 51);
        Assert.InRange(seconds.Max(), 99, 100);
    }
}
