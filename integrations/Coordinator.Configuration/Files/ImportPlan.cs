using System.Text.Json.Nodes;
using Coordinator.Client;
using Coordinator.Client.Configuration;
using Coordinator.Client.Configuration.Parsing;
using Coordinator.Configuration.Provider;
using Coordinator.Contracts.Settings;
using Coordinator.Settings.Values;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Configuration.Files;

/// <summary>
/// The changes that make the keys under a prefix match the settings of a file. Settings that the file does not mention
/// are kept unless deletion is requested. A list in the file replaces the whole stored list, except for feature flags.
/// </summary>
/// <remarks>Related paths are found by lookup and never by a scan, so that the cost is linear.</remarks>
internal sealed class ImportPlan
{
    private readonly string _prefix;
    private readonly bool _deletesOthers;
    private readonly SortedDictionary<string, Setting> _written = new(StringComparer.Ordinal);
    private readonly SortedSet<string> _deleted = new(StringComparer.Ordinal);
    private readonly Dictionary<string, ConfigEntry> _present;
    private readonly List<ConfigEntry> _unchanged = [];

    // The stored keys for each setting path. Several keys can map to one setting, such as "Currency" and "currency",
    // and the last key in the list takes effect.
    private readonly Dictionary<string, List<ConfigEntry>> _keys = new(StringComparer.OrdinalIgnoreCase);
    private readonly HashSet<string> _imported = new(StringComparer.OrdinalIgnoreCase);

    // _replaced lists the paths whose child keys are deleted, because the file replaces the whole value. _kept lists
    // the paths whose child keys are kept, because they already match the file.
    private readonly HashSet<string> _replaced = new(StringComparer.OrdinalIgnoreCase);
    private readonly HashSet<string> _kept = new(StringComparer.OrdinalIgnoreCase);

    // The paths that an imported JSON object defines. Stored keys with these paths would override the object.
    private readonly HashSet<string> _defined = new(StringComparer.OrdinalIgnoreCase);

    // The paths of the feature flags that the file replaces. A JSON value in a parent key would add to them.
    private readonly HashSet<string> _flags = new(StringComparer.OrdinalIgnoreCase);

    // The paths of the flags under FeatureManagement whose whole list of conditions the file defines.
    private readonly HashSet<string> _conditional = new(StringComparer.OrdinalIgnoreCase);

    // The paths of the flags under FeatureManagement that keep or get an empty value.
    private readonly HashSet<string> _blank = new(StringComparer.OrdinalIgnoreCase);

    // The paths of the flags that get an empty list. Their imported keys are written too, even if unchanged, because
    // they would otherwise count as other keys that hide the list.
    private readonly HashSet<string> _emptied = new(StringComparer.OrdinalIgnoreCase);

    // The paths that have stored keys below them.
    private readonly HashSet<string> _sections = new(StringComparer.OrdinalIgnoreCase);
    private readonly Lazy<MergedSettings> _inEffect;
    private int _same;

    private ImportPlan(string prefix, IReadOnlyList<ConfigEntry> present, bool deletesOthers)
    {
        _prefix = prefix;
        _deletesOthers = deletesOthers;
        _present = present.ToDictionary(entry => entry.Key, StringComparer.Ordinal);
        foreach (ConfigEntry entry in MergedSettings.InOrder(present, prefix))
        {
            string path = SettingPath.Of(entry.Key, prefix);
            if (!_keys.TryGetValue(path, out List<ConfigEntry>? same))
                _keys.Add(path, same = []);
            same.Add(entry);
            _sections.UnionWith(SettingPath.AncestorsOf(path));
        }
        _inEffect = new Lazy<MergedSettings>(() =>
        {
            SettingsByKeyIndex table = new(prefix, NullLogger.Instance);
            table.Replace(present);
            return table.Merge();
        });
    }

    public bool IsEmpty => _written.Count == 0 && _deleted.Count == 0;

    /// <summary>
    /// Transaction conditions for the keys that already match the file. The conditions verify that these keys have not
    /// changed since they were read.
    /// </summary>
    public IReadOnlyList<Check> Checks =>
        [.. _unchanged.DistinctBy(entry => entry.Key).Select(entry => Check.ModifyRevision(entry.Key).Is(entry.ModifyRevision))];

    /// <summary>Computes the plan.</summary>
    /// <exception cref="ArgumentException">A setting cannot be stored.</exception>
    public static ImportPlan Create(
        string prefix, IReadOnlyList<Setting> settings, IReadOnlyList<ConfigEntry> present, bool deletesOthers)
    {
        ImportPlan plan = new(prefix, present, deletesOthers);
        // With deletion, the variables are all the settings, so a stored list can be replaced and remain a list.
        if (deletesOthers && settings is EnvFileSettings variables)
            settings = variables.WithLists(plan._inEffect.Value.IsWhole);
        settings = [.. FeatureFlagConverter.ByList(settings).Where(same => same.Key is null || !plan.TryImportFlags(same.Key, same)).SelectMany(same => same)];
        foreach (Setting setting in settings)
        {
            if (!plan._imported.Add(SettingPath.Of(setting.Path)))
                throw new ArgumentException($"The setting \"{setting.Path}\" appears more than once.", nameof(settings));
        }
        plan.HideEarlierSwitches(settings);
        foreach (Setting setting in settings)
            plan.Import(setting);
        plan.DeleteRest();
        plan.DeleteSwitches();
        plan.RemoveFromParents(plan._flags, _ => true);
        plan.CheckKept();
        plan.RewritePlaintextSecrets();
        return plan;
    }

    /// <exception cref="ArgumentException">A setting cannot be stored.</exception>
    public ImportResult ToResult() => new([.. _written.Keys], [.. _deleted], _same)
    {
        Changes = [.. _deleted.Concat(_written.Keys).Order(StringComparer.Ordinal)
            .Select(key => new SettingChange(key, _present.GetValueOrDefault(key), _written.GetValueOrDefault(key)))],
        Transactions = Math.Min(Steps().ToList().Count, 1),
    };

    /// <exception cref="ArgumentException">A setting cannot be stored.</exception>
    public IEnumerable<Step> Steps() => _deleted.Select(Step.Delete).Concat(_written.Select(pair => ToStep(pair.Key, pair.Value)));

    private static Step ToStep(string key, Setting setting)
    {
        try
        {
            return SettingsTransferExtensions.ToStep(key, setting);
        }
        catch (ArgumentException e)
        {
            throw new ArgumentException($"The setting \"{setting.Path}\" cannot be stored. {e.Message}", nameof(setting), e);
        }
    }

    private void Import(Setting setting)
    {
        string path = SettingPath.Of(setting.Path);
        ConfigEntry? present = _keys.GetValueOrDefault(path)?[^1];
        JsonNode? value = setting.IsJson ? JsonSettingsFormat.ToNode(setting) : null;
        if (value is JsonArray)
        {
            // The empty list in the key of a flag hides the conditions that a parent key defines.
            if (!_deletesOthers && !IsAtOrBelow(path, _conditional) && IsInEffect(path, setting.Value))
            {
                Keep(path);
                return;
            }
            _replaced.Add(path);
        }
        else if (value is JsonObject members && !_deletesOthers)
        {
            if (members.Count > 0 && setting.SourceKey is not null)
            {
                _defined.UnionWith(JsonFlattener.Flatten(path, setting.Value, out IReadOnlyList<string> lists).Keys);
                _replaced.UnionWith(lists);
            }
            JsonObject? stored = present is null ? null : SettingsTransferExtensions.ToObject(present);
            // Importing an empty JSON object does not remove the members that are already stored.
            if (members.Count == 0 && (stored is not null || (present is null && _sections.Contains(path))))
            {
                Keep(path);
                return;
            }
            if (stored is not null)
            {
                if (JsonSettingsEditor.Merge(stored, members) is not { } merged)
                {
                    _same++;
                    _unchanged.Add(present!);
                    return;
                }
                setting = setting with { Value = JsonSettingsFormat.ToText(merged) };
            }
        }
        else if (present is null && !_deletesOthers && IsItemInEffect(path, setting))
        {
            Keep(path);
            return;
        }
        else if (FeatureFlagConventions.IsSwitch(setting.Value))
        {
            _replaced.Add(FeatureFlagConventions.ConditionsOf(path));
        }
        Write(present, setting);
    }

    /// <summary>Imports the settings of a flag list as one key for each flag. A stored list is never edited.</summary>
    /// <returns>False if the settings do not identify their flags, and must be imported as ordinary settings.</returns>
    private bool TryImportFlags(string list, IEnumerable<Setting> settings)
    {
        FeatureFlagList stored = new(_inEffect.Value, list);
        SettingsJsonBuilder definitions = FeatureFlagConverter.ReadStored(list, _present.Values, _prefix);
        HashSet<string> complete = new(StringComparer.OrdinalIgnoreCase);
        OrderedDictionary<string, JsonObject>? flags = FeatureFlagConverter.ToFlags(
            list, settings, name => FeatureFlagList.PositionOf(name) is null ? stored.IdOf(name) ?? name : null,
            id => !_deletesOthers && stored.Find(id) is { } path ? definitions.Find(path) : null, complete, isWholeFile: _deletesOthers);
        if (flags is null)
            return false;
        // Deleting a stored list would reveal the flags of earlier sources, which an unchanged file must not do.
        if (_deletesOthers && flags.Count == stored.Ids.Count && flags.Keys.All(IsUnchanged) && _keys.ContainsKey(list))
        {
            Keep(list);
            _imported.UnionWith(_keys.Keys.Where(path => IsAtOrBelow(path, _kept)));
            return true;
        }
        foreach (string id in flags.Keys)
        {
            if (!_deletesOthers && IsUnchanged(id))
                Keep(stored.Find(id)!);
            else
                ReplaceFlag(new Setting(stored.PathFor(id), JsonSettingsFormat.ToText(ToStored(id)), IsJson: true));
        }
        return true;

        JsonObject ToStored(string id) => complete.Contains(id) ? FeatureFlagBlanks.Add(flags[id]) : flags[id];

        // A stored list already hides all fields of earlier sources, so its flags need no empty values.
        bool IsUnchanged(string id) => stored.Find(id) is { } path
            && (IsInEffect(path, JsonSettingsFormat.ToText(ToStored(id))) || (_inEffect.Value.IsWhole(path) && IsSameWithoutBlanks(path, flags[id])));

        bool IsSameWithoutBlanks(string path, JsonObject flag) => definitions.Find(path) is JsonObject present
            && Flatten(FeatureFlagBlanks.Remove(present)).SetEquals(Flatten(FeatureFlagBlanks.Remove(flag)));
    }

    private static HashSet<(string Path, string? Value)> Flatten(JsonObject flag) =>
        [.. JsonFlattener.Flatten("", JsonSettingsFormat.ToText(flag), out _).Select(setting => (setting.Key.ToUpperInvariant(), setting.Value))];

    /// <summary>
    /// Stores an empty value for each flag under FeatureManagement that gets conditions. An earlier source could
    /// otherwise turn the flag on for all users with a plain true.
    /// </summary>
    /// <remarks>
    /// An empty list also hides the flag's other fields, whereas null lets variables change single fields.
    /// </remarks>
    private void HideEarlierSwitches(IReadOnlyList<Setting> settings)
    {
        foreach (IGrouping<string?, Setting> same in settings.GroupBy(setting => FeatureFlagConventions.FlagOf(SettingPath.Of(setting.Path)),
            StringComparer.OrdinalIgnoreCase))
        {
            if (same.Key is not { } flag || !IsInEarlierSection(flag) || _imported.Contains(flag))
                continue;

            List<ConfigEntry> present = _keys.GetValueOrDefault(flag) ?? [];
            JsonNode? stored = present is [.., var last] ? SettingsTransferExtensions.ToNodeOrNull(last) : null;
            bool hasList = same.Any(setting => SettingPath.Depth(SettingPath.Of(setting.Path)) == SettingPath.Depth(flag) + 1);
            // Variables change a stored definition, unless the file is all that is stored.
            if (!hasList && !_deletesOthers && stored is JsonObject)
                continue;

            _blank.Add(flag);
            _deleted.UnionWith(present.SkipLast(1).Select(entry => entry.Key));
            if (hasList)
            {
                _conditional.Add(flag);
                _replaced.Add(flag);
            }

            Setting blank = new(flag, hasList || stored is JsonArray ? "[]" : "null", IsJson: true);
            if (present is [.., var current] && SettingsTransferExtensions.IsSame(current, blank))
            {
                _unchanged.Add(current);
                continue;
            }

            _written.Add(present.LastOrDefault()?.Key ?? Setting.ToKey(_prefix, blank), blank);
            if (hasList)
                _emptied.Add(flag);
        }
    }

    private bool IsInEarlierSection(string flag) =>
        SettingPath.Split(SettingPath.Of(_prefix) + flag) is [.., var section, _]
        && section.Equals(FeatureFlagList.EarlierSection, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Writes the secrets again that match the file but are stored as plaintext, which encrypts them.
    /// </summary>
    private void RewritePlaintextSecrets()
    {
        foreach (ConfigEntry entry in _unchanged.Where(entry => entry.NeedsEncryption && !_deleted.Contains(entry.Key)).DistinctBy(entry => entry.Key))
        {
            string path = SettingPath.Of(entry.Key, _prefix);
            // A write of another spelling would take precedence over the key that is in effect.
            if (_written.ContainsKey(entry.Key) || _keys[path][^1] != entry || SettingsTransferExtensions.ToSetting(path, entry) is not { } same)
                continue;
            _written.Add(entry.Key, same);
            _same = Math.Max(0, _same - 1);
        }
    }

    private void ReplaceFlag(Setting flag)
    {
        _imported.Add(flag.Path);
        _replaced.Add(flag.Path);
        _flags.Add(flag.Path);
        List<ConfigEntry> same = _keys.GetValueOrDefault(flag.Path) ?? [];
        _deleted.UnionWith(same.SkipLast(1).Select(entry => entry.Key));

        // An export can change the order of the members, which is no reason to write the flag again.
        if (same is [.., var stored] && JsonNode.DeepEquals(SettingsTransferExtensions.ToObject(stored), JsonSettingsFormat.ToNode(flag)))
        {
            _same++;
            _unchanged.Add(stored);
            return;
        }
        Write(same.LastOrDefault(), flag);
    }

    private void Write(ConfigEntry? present, Setting setting)
    {
        if (present is not null && SettingsTransferExtensions.IsSame(present, setting) && !IsAtOrBelow(SettingPath.Of(setting.Path), _emptied))
        {
            _same++;
            _unchanged.Add(present);
            return;
        }
        _written.Add(present?.Key ?? Setting.ToKey(_prefix, setting), setting);
    }

    private void Keep(string path)
    {
        _same++;
        _kept.Add(path);
    }

    /// <summary>Adds the keys that can affect a kept setting to the transaction's conditions.</summary>
    private void CheckKept()
    {
        HashSet<string> above = new(_kept.SelectMany(SettingPath.AncestorsOf), StringComparer.OrdinalIgnoreCase);
        _unchanged.AddRange(_keys.Where(pair => above.Contains(pair.Key) || IsAtOrBelow(pair.Key, _kept)).SelectMany(pair => pair.Value));
    }

    private void DeleteRest()
    {
        foreach ((string path, List<ConfigEntry> same) in _keys.Where(pair => !_imported.Contains(pair.Key) && !_blank.Contains(pair.Key)))
        {
            // Delete the child keys of a value that the file replaces as a whole, because they would otherwise keep
            // overriding parts of the new value.
            bool isReplaced = _defined.Contains(path) || (IsAtOrBelow(path, _replaced) && !IsAtOrBelow(path, _kept));

            // A file cannot contain a binary value, so its absence is no request to delete it.
            if (isReplaced || _deletesOthers)
                _deleted.UnionWith(same.Where(entry => isReplaced || TextDecoder.Decode(entry.Value.Span) is not null).Select(entry => entry.Key));
        }
    }

    /// <summary>
    /// Deletes the stored on/off values of feature flags, because they would override the conditions that the imported
    /// file defines for those flags.
    /// </summary>
    private void DeleteSwitches()
    {
        HashSet<string> flags = new(
            _imported.Select(FeatureFlagConventions.FlagOf).OfType<string>().Where(flag => !_imported.Contains(flag)), StringComparer.OrdinalIgnoreCase);
        _deleted.UnionWith(flags.Where(flag => !_blank.Contains(flag)).SelectMany(flag => _keys.GetValueOrDefault(flag) ?? [])
            .Where(MergedSettings.IsSwitch).Select(entry => entry.Key));
        RemoveFromParents(flags, value => value is JsonValue && FeatureFlagConventions.IsSwitch(value.ToString()));
    }

    /// <summary>Removes the selected values at some paths from the JSON values of their parent keys.</summary>
    private void RemoveFromParents(HashSet<string> paths, Func<JsonNode?, bool> isRemoved)
    {
        foreach (string parent in paths.SelectMany(path => SettingPath.AncestorsOf(path).Append("")).Distinct(StringComparer.OrdinalIgnoreCase))
        {
            foreach (ConfigEntry entry in _keys.GetValueOrDefault(parent)?.Where(entry => !_deleted.Contains(entry.Key)) ?? [])
            {
                JsonObject? document = _written.TryGetValue(entry.Key, out Setting? written)
                    ? JsonSettingsFormat.ToNode(written) as JsonObject
                    : SettingsTransferExtensions.ToObject(entry);
                if (document is null || !JsonSettingsEditor.Remove(document, parent, (path, value) => paths.Contains(path) && isRemoved(value)))
                    continue;
                _written[entry.Key] = new Setting(parent, JsonSettingsFormat.ToText(document), IsJson: true);
                _unchanged.Add(entry);
            }
        }
    }

    /// <summary>
    /// Returns whether the stored settings already produce exactly this list at the path, regardless of which keys
    /// store the items.
    /// </summary>
    private bool IsInEffect(string path, string list)
    {
        IDictionary<string, string?> wanted = JsonFlattener.Flatten(path, list, out _);
        MergedSettings present = _inEffect.Value;
        return present.PathsFrom(path).Count() == wanted.Count
            && wanted.All(setting => present.TryGetValue(setting.Key, out string? value) && value == setting.Value);
    }

    /// <summary>
    /// Returns whether a stored list already has this text, so that no key needs to override the list.
    /// </summary>
    private bool IsItemInEffect(string path, Setting setting)
    {
        if (setting.IsJson)
            return false;

        bool isInKeptList = SettingPath.AncestorsOf(path).Any(_keys.ContainsKey) && !SettingPath.AncestorsOf(path).Any(_imported.Contains);
        if (!isInKeptList || !_inEffect.Value.IsWhole(path))
            return false;

        return _inEffect.Value.TryGetValue(path, out string? value) && (value ?? "") == setting.Value;
    }

    private static bool IsAtOrBelow(string path, HashSet<string> parents) => parents.Contains(path) || SettingPath.AncestorsOf(path).Any(parents.Contains);
}
