using System.Text.RegularExpressions;
using Coordinator.Client;
using Coordinator.Client.Rollouts;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Removes setting values from error messages before they are reported. Reports reach server logs and all readers of
/// the prefix, and an instance does not know which values are secret.
/// </summary>
internal static partial class ValidationErrorRedactor
{
    private const string Hidden = "***";

    /// <summary>A shorter value is removed only if quoted, because it would match ordinary text.</summary>
    private const int MinUnquotedLength = 4;

    /// <summary>Removes the new values of the changes, and any quoted parts of those values.</summary>
    public static string Redact(string message, IReadOnlyList<RolloutSettingChange> changes)
    {
        string[] values = [.. changes.SelectMany(ValuesOf).Distinct().OrderByDescending(value => value.Length)];
        message = BinderValue().Replace(message, "");
        foreach (string value in values.Where(value => value.Length >= MinUnquotedLength))
            message = message.Replace(value, Hidden, StringComparison.OrdinalIgnoreCase);
        return Quoted().Replace(message, quoted =>
            values.Any(value => value.Contains(quoted.Groups[2].Value, StringComparison.OrdinalIgnoreCase)) ? $"'{Hidden}'" : quoted.Value);
    }

    /// <summary>Removes the text that the errors of the JSON parser quote.</summary>
    public static string RedactQuotes(string message) => AllQuoted().Replace(message, $"'{Hidden}'");

    private static IEnumerable<string> ValuesOf(RolloutSettingChange change) =>
        change.After is { } after
        && ParsedConfigEntry.Read(new ConfigEntry { Key = change.Key, Value = after.ToBytes(), ContentType = after.Type }, "value", out _) is { } setting
            ? setting.Settings.Select(one => one.Value).OfType<string>()
            : [];

    // The configuration binder writes: Failed to convert configuration value 'x' at 'Shop:Items' to type '...'.
    [GeneratedRegex("(?<=configuration value) '.*'(?= at ')", RegexOptions.Singleline)]
    private static partial Regex BinderValue();

    [GeneratedRegex("""(?<!\w)(['"])(.+?)\1(?!\w)""", RegexOptions.Singleline)]
    private static partial Regex Quoted();

    [GeneratedRegex("'.*'", RegexOptions.Singleline)]
    private static partial Regex AllQuoted();
}
