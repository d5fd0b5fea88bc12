using Coordinator.Contracts;

namespace Coordinator.Configuration.Provider;

/// <summary>The definition of a feature flag that Microsoft.FeatureManagement reads from some settings.</summary>
/// <param name="Path">The section of the definition.</param>
/// <param name="IsInList">Whether the definition is in feature_management, and not in the earlier schema.</param>
internal sealed record FeatureFlagDefinition(LayeredSettings Settings, string Id, string Path, bool IsInList)
{
    /// <summary>The path of the value that turns the flag on or off.</summary>
    public string SwitchPath
    {
        get
        {
            if (IsInList)
                return $"{Path}:{FeatureFlagList.Enabled}";
            return string.IsNullOrEmpty(Settings[Path]) ? FeatureFlagConventions.ConditionsOf(Path) : Path;
        }
    }

    public bool IsSwitchedOn => bool.TryParse(Settings[SwitchPath], out bool isOn) && isOn;

    /// <summary>Whether the definition is an item of a list, which a named definition overrides.</summary>
    public bool IsPositional => IsInList && FeatureFlagList.PositionOf(SettingPath.Split(Path)[^1]) is not null;

    /// <summary>
    /// The paths of the filters. Microsoft.FeatureManagement ignores a filter without a number or name.
    /// </summary>
    public IReadOnlyList<string> Filters => field ??=
    [
        .. Settings.ChildNames(FilterList).Where(name => FeatureFlagList.PositionOf(name) is not null).Select(name => $"{FilterList}:{name}")
            .Where(filter => !string.IsNullOrEmpty(Settings[$"{filter}:name"])),
    ];

    /// <summary>The state of the flag, provided that the definition is valid.</summary>
    public FeatureFlagStatus Status => (IsInList, IsSwitchedOn) switch
    {
        (false, true) => FeatureFlagStatus.On,
        (true, false) => FeatureFlagStatus.Off,
        _ when Filters.Count > 0 || (IsInList && HasStatusOverride) => FeatureFlagStatus.Conditional,
        (true, true) when Settings.ChildNames(FilterList).Count == 0 => FeatureFlagStatus.On,
        _ => FeatureFlagStatus.Off,
    };

    private string FilterList => IsInList ? $"{Path}:conditions:client_filters" : FeatureFlagConventions.ConditionsOf(Path);

    private bool HasStatusOverride => ItemsOf("variants")
        .Any(variant => Settings[$"{variant}:status_override"] is { Length: > 0 } status && !status.Equals("None", StringComparison.OrdinalIgnoreCase));

    /// <summary>Returns the definitions that are in effect, by ID.</summary>
    /// <param name="section">The section that contains the sections of both schemas. It is usually empty.</param>
    public static Dictionary<string, FeatureFlagDefinition> ReadAll(LayeredSettings settings, string section = "")
    {
        Dictionary<string, FeatureFlagDefinition> flags = new(StringComparer.OrdinalIgnoreCase);
        string earlier = SettingPath.Join(section, FeatureFlagList.EarlierSection), list = SettingPath.Join(section, FeatureFlagList.Path);
        foreach (string id in settings.ChildNames(earlier))
            flags[id] = new FeatureFlagDefinition(settings, id, $"{earlier}:{id}", IsInList: false);

        // The list wins over the earlier schema, and its last definition of an ID wins over the others.
        foreach (string name in settings.ChildNames(list))
        {
            if (settings[$"{list}:{name}:{FeatureFlagList.Id}"] is { Length: > 0 } id)
                flags[id] = new FeatureFlagDefinition(settings, id, $"{list}:{name}", IsInList: true);
        }
        return flags;
    }

    /// <summary>Returns the paths of the items of a list in the definition.</summary>
    public IEnumerable<string> ItemsOf(string list) => Settings.ChildNames($"{Path}:{list}").Select(name => $"{Path}:{list}:{name}");
}
