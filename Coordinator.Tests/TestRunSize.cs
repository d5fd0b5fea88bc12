using System.Globalization;

namespace Coordinator.Tests;

/// <summary>
/// Reads the size of a test run from an environment variable. Scripts set the variable to run a longer version of the
/// test.
/// </summary>
internal static class TestRunSize
{
    /// <summary>Returns the value of a variable.</summary>
    /// <param name="everyday">The default if the variable is not set.</param>
    public static int Of(string variable, int everyday) => Find(variable) ?? everyday;

    /// <summary>Returns the value of a variable, or <see langword="null"/> if it is not set.</summary>
    public static int? Find(string variable) => Environment.GetEnvironmentVariable(variable) is { Length: > 0 } value
        ? int.Parse(value, CultureInfo.InvariantCulture)
        : null;
}
