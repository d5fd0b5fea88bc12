using System.Globalization;
using System.Text.RegularExpressions;
using Coordinator.Client.Rollouts;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Finds the mistakes in the definition of a feature flag, without a dependency on Microsoft.FeatureManagement. The
/// messages contain no values, because any value can be secret.
/// </summary>
/// <param name="customFilters">The aliases of the application's own filters, or null if they are unknown.</param>
internal sealed partial class FeatureFlagRules(IReadOnlyCollection<string>? customFilters)
{
    private const string Vendor = "Microsoft.";

    /// <summary>The most adjacent characters that one typing mistake changes.</summary>
    private const int MaxTypoLength = 2;

    private static readonly string[] BuiltInFilters = [$"{Vendor}Percentage", $"{Vendor}Targeting", $"{Vendor}TimeWindow"];

    /// <summary>
    /// Returns a sentence for each mistake, also in the parts that only apply after the flag is turned on.
    /// </summary>
    public IEnumerable<string> FindProblems(FeatureFlagDefinition flag)
    {
        string requirement = flag.IsInList ? $"{flag.Path}:conditions:requirement_type" : $"{flag.Path}:RequirementType";
        IEnumerable<string?> problems =
        [
            // In the earlier schema, any other text is read as false.
            flag.IsInList ? null : CheckBoolean(flag, flag.SwitchPath),
            CheckChoice(flag, requirement, "Any", "All"),
            .. flag.Filters.SelectMany(filter => CheckFilter(flag, filter)),
            .. flag.ItemsOf("allocation:percentile").Where(_ => flag.IsInList).SelectMany(range => CheckRange(flag, range)),
        ];
        return FindProblemsWhileOff(flag).Concat(problems.OfType<string>());
    }

    /// <summary>Returns the mistakes that make a check throw even if the flag is off.</summary>
    public static IEnumerable<string> FindProblemsWhileOff(FeatureFlagDefinition flag)
    {
        if (!flag.IsInList)
            return [];

        IEnumerable<string?> problems =
        [
            CheckBoolean(flag, flag.SwitchPath),
            CheckBoolean(flag, $"{flag.Path}:telemetry:enabled"),
            .. flag.ItemsOf("variants").Select(variant => CheckChoice(flag, $"{variant}:status_override", "None", "Enabled", "Disabled")),
        ];
        return problems.OfType<string>();
    }

    /// <summary>Returns how far these rules cover a setting at or below the path of a definition.</summary>
    public static SettingUsage UseOf(FeatureFlagDefinition flag, string path)
    {
        string? value = flag.Settings[path];
        if (string.IsNullOrEmpty(value))
            return SettingUsage.Validated;
        if (path.Length == flag.Path.Length || path.Equals(flag.SwitchPath, StringComparison.OrdinalIgnoreCase))
            return FeatureFlagConventions.IsSwitch(value) ? SettingUsage.Validated : SettingUsage.NotValidated;

        if (flag.Filters.FirstOrDefault(filter => SettingPath.IsAtOrBelow(path, filter)) is { } filter)
        {
            string below = path[filter.Length..];
            if (BuiltInName(flag.Settings[$"{filter}:name"]!) is null || below.StartsWith(":parameters:Recurrence", StringComparison.OrdinalIgnoreCase))
                return SettingUsage.NotValidated;
            return KnownFilterField().IsMatch(below) ? SettingUsage.Validated : SettingUsage.NotRead;
        }

        string field = path[flag.Path.Length..];
        if (field.Contains(":configuration_value", StringComparison.OrdinalIgnoreCase))
            return SettingUsage.NotValidated;
        bool isKnown = flag.IsInList ? KnownField().IsMatch(field) : field.Equals(":RequirementType", StringComparison.OrdinalIgnoreCase);
        return isKnown ? SettingUsage.Validated : SettingUsage.NotRead;
    }

    /// <summary>Returns the name of a built-in filter in uppercase and without its vendor, or null.</summary>
    private static string? BuiltInName(string name) => name.ToUpperInvariant() switch
    {
        "MICROSOFT.PERCENTAGE" or "PERCENTAGE" => "PERCENTAGE",
        "MICROSOFT.TARGETING" or "TARGETING" => "TARGETING",
        "MICROSOFT.TIMEWINDOW" or "TIMEWINDOW" => "TIMEWINDOW",
        "ALWAYSON" or "ON" => "ON",
        _ => null,
    };

    private IEnumerable<string?> CheckFilter(FeatureFlagDefinition flag, string filter)
    {
        string name = flag.Settings[$"{filter}:name"]!, parameters = $"{filter}:parameters";
        return BuiltInName(name) switch
        {
            "PERCENTAGE" => [CheckWholePercentage(flag, $"{parameters}:Value")],
            "TARGETING" => CheckAudience(flag, $"{parameters}:Audience"),
            "TIMEWINDOW" => [CheckTime(flag, $"{parameters}:Start"), CheckTime(flag, $"{parameters}:End")],
            null when IsMistyped(name) => [Describe(flag, $"{filter}:name", $"{string.Join(", ", BuiltInFilters)} or a filter of your own")],
            _ => [],
        };
    }

    private bool IsMistyped(string filter)
    {
        // Any other name could belong to a filter of the application.
        if (customFilters is null)
            return BuiltInFilters.Any(builtIn => IsTypoOf(filter.ToUpperInvariant(), builtIn.ToUpperInvariant()));

        return filter.StartsWith(Vendor, StringComparison.OrdinalIgnoreCase) && !customFilters.Contains(filter, StringComparer.OrdinalIgnoreCase);
    }

    /// <summary>Returns whether two names differ in only one short part. A suffix such as V2 is no typo.</summary>
    private static bool IsTypoOf(string name, string expected)
    {
        int start = name.AsSpan().CommonPrefixLength(expected);
        if (start < Vendor.Length)
            return false;
        if (start == expected.Length)
            return name[start..] is [var added] && char.IsLetter(added);

        int end = name[start..].Reverse().Zip(expected[start..].Reverse()).TakeWhile(pair => pair.First == pair.Second).Count();
        return Math.Max(name.Length, expected.Length) - start - end <= MaxTypoLength;
    }

    private static IEnumerable<string?> CheckAudience(FeatureFlagDefinition flag, string audience) => flag.Settings.ChildNames(audience).Count == 0
        ? [Describe(flag, audience, "an object with users, groups or a DefaultRolloutPercentage")]
        : flag.Settings.ChildNames($"{audience}:Groups").Select(group => $"{audience}:Groups:{group}:RolloutPercentage")
            .Prepend($"{audience}:DefaultRolloutPercentage").Select(path => CheckPercentage(flag, path));

    private static IEnumerable<string?> CheckRange(FeatureFlagDefinition flag, string range)
    {
        string from = $"{range}:from", to = $"{range}:to";
        bool isReversed = NumberAt(flag, from) > NumberAt(flag, to);
        return [CheckPercentage(flag, from), CheckPercentage(flag, to), isReversed ? Describe(flag, to, "at least as large as \"from\"") : null];
    }

    private static string? CheckPercentage(FeatureFlagDefinition flag, string path) =>
        NumberAt(flag, path) is >= 0 and <= 100 ? null : Describe(flag, path, "a number from 0 to 100, without a percent sign");

    private static string? CheckWholePercentage(FeatureFlagDefinition flag, string path) =>
        int.TryParse(flag.Settings[path], CultureInfo.InvariantCulture, out int percentage) && percentage is >= 0 and <= 100
            ? null
            : Describe(flag, path, "a whole number from 0 to 100, without a percent sign");

    private static string? CheckTime(FeatureFlagDefinition flag, string path) =>
        flag.Settings[path] is not { Length: > 0 } text || DateTimeOffset.TryParse(text, CultureInfo.InvariantCulture, out _)
            ? null
            : Describe(flag, path, "a date and time");

    private static string? CheckBoolean(FeatureFlagDefinition flag, string path) =>
        flag.Settings[path] is not { Length: > 0 } text || FeatureFlagConventions.IsSwitch(text) ? null : Describe(flag, path, "true or false");

    // Like Enum.TryParse, this accepts the number of a member too.
    private static string? CheckChoice(FeatureFlagDefinition flag, string path, params string[] choices) =>
        flag.Settings[path] is not { Length: > 0 } text || choices.Contains(text.Trim(), StringComparer.OrdinalIgnoreCase) || int.TryParse(text, out _)
            ? null
            : Describe(flag, path, string.Join(" or ", choices));

    /// <summary>Returns a number, 0 if the setting is missing, or NaN if it is not a number.</summary>
    private static double NumberAt(FeatureFlagDefinition flag, string path) => flag.Settings[path] switch
    {
        null => 0,
        var text => double.TryParse(text, NumberStyles.Float, CultureInfo.InvariantCulture, out double number) ? number : double.NaN,
    };

    private static string Describe(FeatureFlagDefinition flag, string path, string expected) =>
        $"Feature flag {flag.Id}: {(path.Length > flag.Path.Length ? path[(flag.Path.Length + 1)..] : "the value")} must be {expected}.";

    [GeneratedRegex(
        @"^:(name|parameters:(Value|Start|End|Audience:(DefaultRolloutPercentage|(Exclusion:)?Users:\d+|Exclusion:Groups:\d+"
        + @"|Groups:\d+:(Name|RolloutPercentage))))$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex KnownFilterField();

    [GeneratedRegex(
        @"^:(id|description|display_name|conditions:requirement_type|telemetry:(enabled|metadata:.+)|variants:\d+:(name|status_override)"
        + @"|allocation:(default_when_(en|dis)abled|seed|(user|group|percentile):\d+:(variant|from|to|(users|groups):\d+)))$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex KnownField();
}
