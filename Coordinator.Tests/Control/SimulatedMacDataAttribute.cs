using System.Reflection;
using Xunit.Sdk;

namespace Coordinator.Tests.Control;

/// <summary>Adds the case in which coordctl lists processes as on macOS, which is skipped without <c>ps</c>.</summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class SimulatedMacDataAttribute : DataAttribute
{
    public SimulatedMacDataAttribute() => Skip = File.Exists("/bin/ps") ? null : "The ps program is not installed.";

    public override IEnumerable<object[]> GetData(MethodInfo testMethod) => [[true]];
}
