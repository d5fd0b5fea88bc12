namespace Coordinator.Tests.Upgrade;

/// <summary>
/// A test that runs an earlier release. The test is skipped, with the reason, if the releases cannot be built.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class UpgradeFactAttribute : FactAttribute
{
    public UpgradeFactAttribute() => Skip = EarlierVersionBuild.FirstRelease.SkipReason ?? EarlierVersionBuild.PreviousRelease.SkipReason;
}
