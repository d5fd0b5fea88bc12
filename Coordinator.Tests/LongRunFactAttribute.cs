namespace Coordinator.Tests;

/// <summary>
/// Marks a test that takes minutes. The test is skipped unless a given environment variable is set. The script that
/// runs the test sets that variable.
/// </summary>
[AttributeUsage(AttributeTargets.Method)]
public sealed class LongRunFactAttribute : FactAttribute
{
    /// <summary>Initializes a new instance of the <see cref="LongRunFactAttribute"/> class.</summary>
    /// <param name="variable">The environment variable that sets the size of the run.</param>
    /// <param name="command">The command that runs the test.</param>
    public LongRunFactAttribute(string variable, string command) =>
        Skip = TestRunSize.Find(variable) is null ? $"This test takes minutes. Run it with {command}." : null;
}
