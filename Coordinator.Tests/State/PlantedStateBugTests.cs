using Coordinator.Simulation.Bugs;
using Xunit.Sdk;

namespace Coordinator.Tests.State;

/// <summary>
/// Verifies that the property tests of the state machine detect deliberately planted bugs. These tests run last because
/// they load the test assembly a second time. After that, an Orleans silo in this process would find each type twice.
/// </summary>
[Trait("Category", "Long")]
[Trait("Category", "Extended")]
[Collection(Name)]
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class PlantedStateBugTests
{
    private const string Name = "After all others";

    [Theory]
    [InlineData("a transaction requires only one true comparison")]
    [InlineData("a bound key outlives its session")]
    [InlineData("a snapshot loses the configuration history")]
    [InlineData("a rollback keeps newer keys")]
    [InlineData("a transaction always runs its success branch")]
    public void Planted_state_bug_is_detected(string name) => AssertNoticed(name, CheckState);

    [Theory]
    [InlineData("permissions are not checked")]
    [InlineData("a permission ignores its prefix")]
    [InlineData("permissions are checked only for the first resource")]
    [InlineData("a watch outlives its permission")]
    public void Planted_access_control_bug_is_detected(string name) => AssertNoticed(name, AccessPropertyTests.CheckAlone);

    [Theory]
    [InlineData("quotas are not checked")]
    [InlineData("quota usage does not decrease on release")]
    public void Planted_quota_bug_is_detected(string name) => AssertNoticed(name, CheckQuotas);

    private static void CheckState() => StatePropertyTests.Check(1);

    private static void CheckQuotas() => QuotaPropertyTests.Check();

    /// <summary>Asserts that a property test fails when the named bug is planted.</summary>
    /// <param name="check">The property test, which must be a static method.</param>
    private static void AssertNoticed(string name, Action check)
    {
        Action planted = PlantedBugBuild.With(PlantedBugCatalog.Named(name)).Its(check);
        // The property test must fail on an assertion, not with an unrelated exception.
        Assert.IsAssignableFrom<XunitException>(Assert.Throws<XunitException>(planted).InnerException);
    }
}
