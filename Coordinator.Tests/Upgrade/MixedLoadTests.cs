namespace Coordinator.Tests.Upgrade;

/// <summary>
/// Tests that the mutual exclusion check used by <see cref="PreviousReleaseTests"/> detects violations.
/// </summary>
public sealed class MixedLoadTests
{
    [Theory]
    [InlineData(false, false, 6, 20, 0)]
    [InlineData(false, false, 6, 19, 1)]
    [InlineData(false, false, 5, 20, 1)]
    [InlineData(false, true, 5, 20, 0)]
    [InlineData(false, true, 4, 20, 1)]
    [InlineData(false, true, 6, 19, 1)]
    [InlineData(true, false, 6, 19, 1)]
    [InlineData(true, true, 4, 19, 0)]
    public void Overlapping_lock_intervals_and_non_increasing_fencing_tokens_are_reported_as_violations(
        bool isFirstShared, bool isSecondShared, long token, long from, int violations) =>
        Assert.Equal(violations, MixedLoad.Violations([new("b", "x", isSecondShared, token, from, 30), new("a", "x", isFirstShared, 5, 10, 20)]).Count());
}
