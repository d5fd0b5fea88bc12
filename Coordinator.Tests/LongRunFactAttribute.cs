namespace Coordinator.Tests;

/// <summary>
/// A test that takes minutes. It is skipped unless its environment variable is set, which its script does.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class LongRunFactAttribute : FactAttribute
{
    /// <param name="variable">The environment variable that sets the size of the run.</param>
    /// <param name="command">The command that runs the test.</param>
    public LongRunFactAttribute(string variable, string command) =>
        Skip = RunSize.Find(variable) is null ? $"This test takes minutes. Run it with {command}." : null;
}
