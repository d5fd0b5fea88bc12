using Coordinator.Client.Rollouts;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Validates the feature flags that a change would give a host, across all of its configuration sources.
/// </summary>
internal static class FeatureFlagDraftValidator
{
    private static readonly string[] Sections = [FeatureFlagList.Section, FeatureFlagList.EarlierSection];

    /// <summary>Finds the mistakes, and records in the previews which settings were validated.</summary>
    /// <returns>The mistakes that the change adds, and those that exist with and without it.</returns>
    public static (IReadOnlyList<string> Added, IReadOnlyList<string> Remaining) Validate(
        IConfiguration? configuration, IReadOnlyList<ConfigurationSourcePreview> previews, FeatureFlagRules rules)
    {
        if (configuration is not IConfigurationRoot root || !previews.Any(preview => Sections.Any(preview.Changes)))
            return ([], []);

        string[] before = [.. FlagsIn(preview => preview.Before).SelectMany(rules.FindProblems)];
        List<string> after = [];
        Dictionary<string, SettingUsage> uses = new(StringComparer.OrdinalIgnoreCase);
        foreach (FeatureFlagDefinition flag in FlagsIn(preview => preview.After))
        {
            string[] problems = [.. rules.FindProblems(flag)];
            after.AddRange(problems);
            foreach (string path in flag.Settings.PathsFrom(flag.Path))
                uses[path] = problems.Length > 0 ? SettingUsage.NotValidated : FeatureFlagRules.UseOf(flag, path);
        }

        foreach (ConfigurationSourcePreview preview in previews)
            Record(preview, uses);
        return ([.. after.Except(before)], [.. after.Intersect(before)]);

        IEnumerable<FeatureFlagDefinition> FlagsIn(Func<ConfigurationSourcePreview, MergedSettings> version) =>
            FeatureFlagDefinition.ReadAll(new LayeredSettings([.. LayeredSettings.ProvidersOf(root).Select(provider => LayerOf(provider, version))])).Values;

        LayeredSettings.Layer LayerOf(IConfigurationProvider provider, Func<ConfigurationSourcePreview, MergedSettings> version) =>
            previews.FirstOrDefault(preview => preview.View == (provider as CoordinatorConfigurationProvider)?.View) is { } changed
                ? new LayeredSettings.Layer(provider, version(changed))
                : LayeredSettings.LayerOf(provider);
    }

    private static void Record(ConfigurationSourcePreview preview, Dictionary<string, SettingUsage> uses)
    {
        foreach (string section in Sections)
        {
            // The result depends on both sections, even if this source has no key in them yet.
            preview.Reads.Record(section, SettingUsage.NotRead);
            foreach (string path in preview.Before.PathsFrom(section).Concat(preview.After.PathsFrom(section)))
            {
                // A deleted or empty setting has no value that could be wrong.
                bool isEmpty = string.IsNullOrEmpty(preview.After.GetValueOrDefault(path));
                preview.Reads.Record(path, isEmpty ? SettingUsage.Validated : uses.GetValueOrDefault(path));
            }
        }
    }
}
