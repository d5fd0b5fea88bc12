using System.Text.RegularExpressions;

namespace Coordinator.Control;

/// <summary>
/// Recognizes keys whose names suggest a secret, such as "password" or "token". Their values are hidden in listings,
/// because listings can end up in build logs or screenshots. "config get" and --json still print the values.
/// </summary>
internal static partial class SecretNames
{
    public const string Hidden = "(hidden)";

    public static bool Holds(string key) => Secret().IsMatch(key);

    [GeneratedRegex(@"passw|pwd|secret|token|credential|(api|access|private|account|shared|encryption)[-_.]?key|connection[-_.]?string",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Secret();
}
