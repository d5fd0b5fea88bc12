namespace Coordinator.Tests.Installation;

/// <summary>An xUnit fact that is skipped unless Unix file modes restrict the test process.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class UnprivilegedFactAttribute : FactAttribute
{
    public UnprivilegedFactAttribute() =>
        Skip = OperatingSystem.IsWindows() || Environment.IsPrivilegedProcess ? "This test requires a Unix user other than root." : null;
}
