using System.Text.RegularExpressions;
using Microsoft.Extensions.Hosting;

namespace Coordinator.InApplication;

/// <summary>Classifies the environment in which an application runs.</summary>
internal static partial class HostEnvironmentClassifier
{
    /// <summary>
    /// Returns whether the application runs in an environment whose database is disposable. Such an environment is
    /// named Development, or the last word of its name is Test, Tests or Testing.
    /// </summary>
    public static bool IsDevelopmentOrTest(this IHostEnvironment? environment) =>
        environment is not null && (environment.IsDevelopment() || TestName().IsMatch(environment.EnvironmentName));

    [GeneratedRegex("(^|[^A-Za-z])(?i:test(s|ing)?)$|Test(s|ing)?$", RegexOptions.CultureInvariant)]
    private static partial Regex TestName();
}
