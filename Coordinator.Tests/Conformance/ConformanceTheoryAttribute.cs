namespace Coordinator.Tests.Conformance;

/// <summary>
/// A theory over one part of the conformance data. It is skipped with a reason if that part is missing.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class ConformanceTheoryAttribute : TheoryAttribute
{
    public ConformanceTheoryAttribute(string part) => Skip = ConformanceFolder.SkipReason(part);
}

/// <summary>
/// A fact over one part of the conformance data. It is skipped with a reason if that part is missing.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class ConformanceFactAttribute : FactAttribute
{
    public ConformanceFactAttribute(string part) => Skip = ConformanceFolder.SkipReason(part);
}
