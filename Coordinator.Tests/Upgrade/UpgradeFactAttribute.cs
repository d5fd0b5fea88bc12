namespace Coordinator.Tests.Upgrade;

/// <summary>
/// A test that runs the previous release. The test is skipped, with the reason, if the release cannot be built.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class UpgradeFactAttribute : FactAttribute
{
    public UpgradeFactAttribute() => Skip = EarlierVersionBuild.PreviousRelease.SkipReason;
}
