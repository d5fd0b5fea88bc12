using Coordinator.Benchmarks;

namespace Coordinator.Tests.Benchmarks;

public sealed class PairedRatioTests
{
    [Fact]
    public void A_change_in_the_speed_of_the_machine_does_not_affect_the_ratio() =>
        Assert.Equal("0.90 (standard error 0.00)", PairedRatio.Of([90, 900, 45], [100, 1000, 50]).ToString());

    [Fact]
    public void Rounds_that_disagree_cause_a_large_error() =>
        Assert.Equal("1.00 (standard error 0.69)", PairedRatio.Of([200, 50], [100, 100]).ToString());

    [Fact]
    public void One_round_claims_no_precision() =>
        Assert.Equal("0.90 (one round, uncertainty unknown)", PairedRatio.Of([90], [100]).ToString());
}
