using Coordinator.Client.Settings.Flags;
using Coordinator.Contracts;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Applies the overrides of feature flags to the settings of one source. The source gets a copy of the definition that
/// it or an earlier source has, with only the switch changed. Later sources still take precedence.
/// </summary>
internal static class FeatureFlagOverrideApplier
{
    /// <summary>Returns the settings with their overrides applied.</summary>
    /// <param name="layers">The earlier sources, followed by the source that has the overrides.</param>
    public static MergedSettings Apply(LayeredSettings layers)
    {
        MergedSettings stored = layers.Layers[^1].Stored!;
        LayeredSettings withoutOverrides = new([.. layers.Layers.Select(layer => layer.WithoutOverrides())]);
        List<(FeatureFlagOverride, KeySettings)> applied = [];
        foreach (IGrouping<string, FeatureFlagOverride> section in stored.Overrides.GroupBy(one => one.Section, StringComparer.OrdinalIgnoreCase))
        {
            Dictionary<string, FeatureFlagDefinition> flags = FeatureFlagDefinition.ReadAll(layers, section.Key);
            Dictionary<string, FeatureFlagDefinition> defined = FeatureFlagDefinition.ReadAll(withoutOverrides, section.Key);
            foreach (FeatureFlagOverride one in section)
            {
                // An enabled definition stays as it is, and an undefined flag is already off.
                if (!flags.TryGetValue(one.Id, out FeatureFlagDefinition? flag) || (one.IsOn && !NeedsEnabling(flag)))
                    continue;

                FeatureFlagDefinition own = defined.GetValueOrDefault(one.Id, flag);
                FeatureFlagDefinition? hidden = one.IsOn ? HiddenFlagDefinitionFinder.Find(own, section.Key) : null;
                applied.Add((one, flag.IsInList ? SwitchInList(flag, hidden ?? flag, one.IsOn) : SwitchEarlierSchema(hidden ?? own, one.IsOn)));
            }
        }
        return stored.With(applied);
    }

    private static bool NeedsEnabling(FeatureFlagDefinition flag) => flag.IsInList ? !flag.IsSwitchedOn : flag.Status == FeatureFlagStatus.Off;

    /// <param name="copied">The definition whose fields the flag gets.</param>
    private static KeySettings SwitchInList(FeatureFlagDefinition flag, FeatureFlagDefinition copied, bool isOn)
    {
        string target = flag.IsPositional ? FindFreePath(flag) : flag.Path;
        Dictionary<string, string?> copy = CopyOf(copied, target);
        copy[$"{target}:{FeatureFlagList.Enabled}"] = TextOf(isOn);
        return Replace(target, copy);
    }

    /// <summary>
    /// This schema has no switch apart from the conditions, so an earlier override can have hidden them.
    /// </summary>
    /// <param name="defined">The definition without any overrides.</param>
    private static KeySettings SwitchEarlierSchema(FeatureFlagDefinition defined, bool isOn) => isOn && !NeedsEnabling(defined)
        ? Replace(defined.Path, CopyOf(defined, defined.Path))
        : Replace(defined.Path, [new(defined.Path, TextOf(isOn))]);

    private static Dictionary<string, string?> CopyOf(FeatureFlagDefinition flag, string target) => flag.Settings.PathsFrom(flag.Path)
        .ToDictionary(path => target + path[flag.Path.Length..], path => flag.Settings[path], StringComparer.OrdinalIgnoreCase);

    // A position would select another flag as soon as the earlier source reloads with a different order.
    private static string FindFreePath(FeatureFlagDefinition flag)
    {
        string path = $"{SettingPath.ParentOf(flag.Path)}:{FeatureFlagList.NameFor(flag.Id)}";
        while (!string.IsNullOrEmpty(flag.Settings[$"{path}:{FeatureFlagList.Id}"]))
            path += "~";
        return path;
    }

    private static KeySettings Replace(string path, IReadOnlyCollection<KeyValuePair<string, string?>> settings) =>
        new(new ParsedConfigEntry(path, settings, Replaced: [path], IsDocument: true));

    private static string TextOf(bool isOn) => isOn ? "true" : "false";
}
