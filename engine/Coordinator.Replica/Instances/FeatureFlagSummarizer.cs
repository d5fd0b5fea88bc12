using Coordinator.Contracts;

namespace Coordinator.Replica.Instances;

/// <summary>Groups the instances of one prefix by the states of their feature flags.</summary>
/// <remarks>
/// Invariant: every instance is counted. If the states do not fit in a response, the remaining instances form one
/// summary without states, so that the caller cannot mistake them for verified.
/// </remarks>
internal static class FeatureFlagSummarizer
{
    private const int MaxBytes = 512 * 1024;

    /// <summary>Returns the summaries, largest first.</summary>
    /// <param name="ids">The flags to include, or none for all flags.</param>
    public static IEnumerable<InstanceSummary> Summarize(IEnumerable<ReportInstance> reports, IReadOnlySet<string> ids, int maxNames)
    {
        List<ReportInstance> unknown = [];
        int bytes = 0;
        foreach (IGrouping<FeatureFlagReport?, ReportInstance> same in reports.GroupBy(report => Select(report.Flags, ids)).OrderBy(one => -one.Count()))
        {
            InstanceSummary summary = SummaryOf([.. same], same.Key, maxNames);
            if (same.Key is not null && (bytes += summary.CalculateSize()) <= MaxBytes)
                yield return summary;
            else
                unknown.AddRange(same);
        }
        if (unknown.Count > 0)
            yield return SummaryOf(unknown, flags: null, maxNames);
    }

    private static FeatureFlagReport? Select(FeatureFlagReport? flags, IReadOnlySet<string> ids) => flags is null || ids.Count == 0 ? flags : new()
    {
        Revision = flags.Revision,
        Incomplete = flags.Incomplete,
        LaterListSource = flags.LaterListSource,
        States = { flags.States.Where(state => ids.Contains(state.Id)) },
    };

    private static InstanceSummary SummaryOf(List<ReportInstance> same, FeatureFlagReport? flags, int maxNames) => new()
    {
        Prefix = same[0].Prefix,
        Count = same.Count,
        Names = { same.Select(report => report.Name).Order(StringComparer.Ordinal).Take(maxNames) },
        Flags = flags,
    };
}
