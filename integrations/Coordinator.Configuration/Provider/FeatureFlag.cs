namespace Coordinator.Configuration.Provider;

/// <summary>
/// Helpers for Microsoft.FeatureManagement flags, which are either true or false (a switch) or have conditions.
/// Conditions would still apply alongside a switch, so a switch replaces them. Turning a feature off then always takes
/// effect.
/// </summary>
internal static class FeatureFlag
{
    public const string Conditions = "EnabledFor";

    public static bool IsSwitch(string? value) => bool.TryParse(value, out _);

    public static string ConditionsOf(string flag) => SettingPath.Join(flag, Conditions);

    /// <summary>
    /// Returns the flag that a condition belongs to ("Flags:Beta" for "Flags:Beta:EnabledFor:0:Name"), or null if the
    /// path is not part of a condition.
    /// </summary>
    public static string? FlagOf(string path)
    {
        string[] parts = SettingPath.Split(path);
        int at = Array.FindIndex(parts, part => part.Equals(Conditions, StringComparison.OrdinalIgnoreCase));
        return at > 0 ? string.Join(':', parts[..at]) : null;
    }
}
