using Coordinator.Client.Settings.Flags;
using Coordinator.Contracts;

namespace Coordinator.Configuration.Provider;

/// <summary>Determines the state of each feature flag in a host, and the source that decides it.</summary>
internal static class FeatureFlagStateReader
{
    // A character needs at most three UTF-8 bytes.
    private const int MaxSourceLength = (Limits.LabelBytesMax / 3) - 1;

    /// <summary>Reads the flags.</summary>
    /// <param name="own">The index of the source that reports them.</param>
    public static FeatureFlagReport Read(LayeredSettings settings, int own, FeatureFlagRules rules)
    {
        Dictionary<string, FeatureFlagDefinition> flags = FeatureFlagDefinition.ReadAll(settings);
        FeatureFlagReport report = new();

        // If there are too many flags, those that an operator has switched matter most.
        report.States.AddRange(flags.Values.Where(flag => ResourceName.LabelProblem(flag.Id) is null)
            .OrderByDescending(flag => settings.Layers.Any(layer => Overrides(layer, flag))).ThenBy(flag => flag.Id, StringComparer.OrdinalIgnoreCase)
            .Take(ClusterRules.MaxReportedFlags).Select(flag => StateOf(flag, own, rules)));
        report.Incomplete = report.States.Count < flags.Count;

        if (settings.Layers.Skip(own + 1).LastOrDefault(layer => layer.Stored?.IsWhole(FeatureFlagList.Path) == true) is { } hiding)
            report.LaterListSource = ToLabel(hiding.Name);
        return report;
    }

    private static FeatureFlagState StateOf(FeatureFlagDefinition flag, int own, FeatureFlagRules rules)
    {
        LayeredSettings settings = flag.Settings;
        FeatureFlagStatus status = flag.Status;
        bool isPlainTrue = !flag.IsInList && status == FeatureFlagStatus.On;
        int last = isPlainTrue ? settings.SourceOf(flag.SwitchPath) : settings.PathsFrom(flag.Path).Max(settings.SourceOf);
        int deciding = flag.IsInList && settings.SourceOf(flag.SwitchPath) is >= 0 and var switching ? switching : last;

        bool usesConditions = status != FeatureFlagStatus.Off && !isPlainTrue;
        bool isInvalid = (usesConditions ? rules.FindProblems(flag) : FeatureFlagRules.FindProblemsWhileOff(flag)).Any();
        return new FeatureFlagState
        {
            Id = flag.Id,
            Status = isInvalid ? FeatureFlagStatus.Invalid : status,
            EarlierSchema = !flag.IsInList,
            Overridden = deciding >= 0 && Overrides(settings.Layers[deciding], flag),
            Source = NameOf(deciding, flag),
            LaterSource = last > own && !flag.IsPositional ? NameOf(last, flag) : "",
            EarlierOffSource = FindOffSource(settings.Layers.Take(own), flag),
        };
    }

    /// <summary>Returns the name of the last source with an override, if that override turns the flag off.</summary>
    private static string FindOffSource(IEnumerable<LayeredSettings.Layer> layers, FeatureFlagDefinition flag)
    {
        foreach (LayeredSettings.Layer layer in layers.Reverse())
        {
            if (OverrideIn(layer.WithoutOverrides().Stored, flag) is { } stored)
                return stored.IsOn ? "" : ToLabel(layer.Name);
        }
        return "";
    }

    private static bool Overrides(LayeredSettings.Layer layer, FeatureFlagDefinition flag) => OverrideIn(layer.Stored, flag) is not null;

    private static FeatureFlagOverride? OverrideIn(MergedSettings? settings, FeatureFlagDefinition flag) =>
        settings?.Overrides.FirstOrDefault(one => one.Section.Length == 0 && one.Id.Equals(flag.Id, StringComparison.OrdinalIgnoreCase));

    private static string NameOf(int source, FeatureFlagDefinition flag) => flag.Settings.Layers.ElementAtOrDefault(source) switch
    {
        null => "",
        var layer => ToLabel(Overrides(layer, flag) ? $"the override in {layer.Name}" : layer.Name),
    };

    // The end of a long path identifies a file best.
    private static string ToLabel(string name) =>
        (name.Length > MaxSourceLength ? $"…{name[^MaxSourceLength..]}" : name) is var label && ResourceName.LabelProblem(label) is null
            ? label
            : "another source";
}
