using Coordinator.Simulation.Bugs;
using Xunit.Sdk;

namespace Coordinator.Tests.State;

/// <summary>
/// Verifies that the state's property tests detect their planted bugs. These tests run last because they load the test
/// assembly a second time, after which an Orleans silo in this process would find each type twice.
/// </summary>
[Trait("Category", "Long")]
[Collection(Name)]
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class PlantedStateBugTests
{
    private const string Name = "After all others";

    [Theory]
    [InlineData("one compare that holds is enough")]
    [InlineData("a bound key outlives its session")]
    [InlineData("history left out of the snapshot")]
    [InlineData("a roll-back that keeps new keys")]
    [InlineData("the first branch done for the second")]
    public void Planted_state_bug_is_detected(string name) => AssertNoticed(name, CheckState);

    [Theory]
    [InlineData("rights that nobody checks")]
    [InlineData("a right that covers all names")]
    [InlineData("a right to the first of several")]
    [InlineData("a watch outlives the right to it")]
    public void Planted_access_control_bug_is_detected(string name) => AssertNoticed(name, AccessPropertyTests.CheckAlone);

    [Theory]
    [InlineData("a quota that nobody checks")]
    [InlineData("what a quota counts drifts")]
    public void Planted_quota_bug_is_detected(string name) => AssertNoticed(name, CheckQuotas);

    private static void CheckState() => StatePropertyTests.Check(1);

    private static void CheckQuotas() => QuotaPropertyTests.Check();

    /// <summary>Asserts that the check fails with the bug planted.</summary>
    /// <param name="check">A static method.</param>
    private static void AssertNoticed(string name, Action check)
    {
        Action planted = PlantedProgram.With(PlantedBugs.Named(name)).Its(check);
        // The check must fail on an assertion, not with an unrelated exception.
        Assert.IsAssignableFrom<XunitException>(Assert.Throws<XunitException>(planted).InnerException);
    }
}
