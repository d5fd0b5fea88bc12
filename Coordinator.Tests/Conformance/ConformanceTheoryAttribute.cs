namespace Coordinator.Tests.Conformance;

/// <summary>
/// An xUnit theory that uses one subfolder of the conformance data. The test is skipped with a reason if that subfolder
/// is missing.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class ConformanceTheoryAttribute : TheoryAttribute
{
    public ConformanceTheoryAttribute(string part) => Skip = ConformanceFolder.SkipReason(part);
}

/// <summary>
/// An xUnit fact that uses one subfolder of the conformance data. The test is skipped with a reason if that subfolder
/// is missing.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class ConformanceFactAttribute : FactAttribute
{
    public ConformanceFactAttribute(string part) => Skip = ConformanceFolder.SkipReason(part);
}
