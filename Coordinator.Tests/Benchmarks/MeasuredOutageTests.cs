using Coordinator.Benchmarks.Matrix;

namespace Coordinator.Tests.Benchmarks;

public sealed class MeasuredOutageTests
{
    [Theory]
    [InlineData(4, 9, false, false)]
    [InlineData(5, 7, false, true)]
    [InlineData(7, 9, true, false)]
    [InlineData(8, 9, true, true)]
    [InlineData(30, 9, true, true)]
    [InlineData(9, 25, true, false)]
    public void An_outage_explains_a_lost_lock_only_if_it_was_too_long_and_recent(double seconds, double lostAfter, bool isInApplication, bool explains) =>
        Assert.Equal(explains, new DatabaseOutage(100, 100 + seconds).Explains(100 + lostAfter, isInApplication));
}
