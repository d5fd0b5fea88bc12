using Coordinator.Hosting.Planning;

namespace Coordinator.Tests.Integrations.Jobs;

/// <summary>Tests how an instance estimates the leader's clock, which decides when runs are due.</summary>
public sealed class LeaderClockTests
{
    private static readonly DateTimeOffset Start = new(2026, 3, 2, 0, 0, 0, TimeSpan.Zero);

    /// <summary>
    /// Requests a run every five minutes as an instance does, and checks the delay of each start on the leader's clock
    /// and the number of rejections.
    /// </summary>
    [Theory]
    [InlineData(0)]
    [InlineData(1)]
    [InlineData(120)]
    [InlineData(-120)]
    public void Clock_skew_causes_little_delay_and_few_rejections(int aheadSeconds)
    {
        LeaderClock clock = new();
        TimeSpan ahead = TimeSpan.FromSeconds(aheadSeconds);
        DateTimeOffset own = Start;
        for (int run = 1; run <= 100; run++)
        {
            DateTimeOffset due = Start.AddMinutes(5 * run);
            int refusals = 0;
            own = Later(own, clock.OwnAt(due, own));
            while (own - ahead < due)
            {
                clock.NotDueYet(due, own);
                refusals++;
                own = clock.OwnAt(due, own);
            }
            TimeSpan late = own - ahead - due;
            clock.Seen(own - ahead, own);
            // The first run has to discover the offset. An instance that is behind follows its own clock.
            Assert.True(refusals <= (run == 1 ? 70 : 3), $"Run {run} was rejected {refusals} times.");
            Assert.InRange(late, TimeSpan.Zero, aheadSeconds < 0 ? -ahead : TimeSpan.FromSeconds(2));
        }
    }

    [Fact]
    public void The_learned_offset_is_discarded_after_a_clock_correction_or_after_some_time()
    {
        LeaderClock clock = new();
        clock.NotDueYet(Start, Start.AddMinutes(2));
        Assert.True(clock.Of(Start.AddMinutes(3)) < Start.AddMinutes(1));
        // The instance's own clock was corrected, which the run of another instance reveals.
        clock.Seen(Start.AddMinutes(4), Start.AddMinutes(4));
        Assert.Equal(Start.AddMinutes(5), clock.Of(Start.AddMinutes(5)));

        clock.NotDueYet(Start, Start.AddMinutes(2));
        Assert.Equal(Start.AddDays(3), clock.Of(Start.AddDays(3)));
    }

    private static DateTimeOffset Later(DateTimeOffset a, DateTimeOffset b) => a > b ? a : b;
}
