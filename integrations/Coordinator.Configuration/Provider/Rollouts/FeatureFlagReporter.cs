using Coordinator.Contracts;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Reports the flags that a host's other sources, such as appsettings.json, define in feature_management. A server
/// needs them to recognize a write that has no effect.
/// </summary>
internal static class FeatureFlagReporter
{
    public static void AddTo(ReportInstance report, IConfiguration? configuration, IRolloutTarget own)
    {
        if (configuration is not IConfigurationRoot root)
            return;
        try
        {
            string[] ids = [.. root.Providers.Where(provider => !ReferenceEquals(provider, own)).SelectMany(IdsOf).Distinct()];
            report.FeatureFlags.AddRange(ids.Where(id => ResourceName.LabelProblem(id) is null).Take(ClusterRules.MaxReportedFlags));
            report.ListsFeatureFlags = report.FeatureFlags.Count == ids.Length;
        }
        // A source that cannot list its settings must not prevent the report, which then marks the flags as unknown.
        catch (Exception)
        {
            report.ListsFeatureFlags = false;
        }
    }

    private static IEnumerable<string> IdsOf(IConfigurationProvider provider) => provider.GetChildKeys([], FeatureFlagList.Path).Distinct()
        .Select(name => provider.TryGet($"{FeatureFlagList.Path}:{name}:{FeatureFlagList.Id}", out string? id) ? id : null).OfType<string>();
}
