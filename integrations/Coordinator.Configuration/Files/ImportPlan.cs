using System.Text;
using System.Text.Json.Nodes;
using Coordinator.Client;
using Coordinator.Configuration.Provider;
using Coordinator.Contracts;
using Microsoft.Extensions.Logging.Abstractions;
using ConfigEntry = Coordinator.Client.ConfigEntry;

namespace Coordinator.Configuration;

/// <summary>
/// The changes that make the keys under a prefix match the settings of a file. Settings that the file does not mention
/// are kept unless deletion is requested. A list in the file replaces the whole stored list.
/// </summary>
internal sealed class ImportPlan
{
    // The maximum total size of the values in one transaction. A transaction is limited to 1.5 MiB, so limiting the
    // values to 1 MiB leaves room for the keys.
    private const int MaxBatchBytes = Limits.ValueBytesMax;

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
    private readonly List<string> _replaced = [];
    private readonly List<string> _kept = [];
    private readonly Lazy<MergedSettings> _inEffect;
    private int _same;

    private ImportPlan(string prefix, IReadOnlyList<ConfigEntry> present, bool deletesOthers)
    {
        _prefix = prefix;
        _deletesOthers = deletesOthers;
        _present = present.ToDictionary(entry => entry.Key, StringComparer.Ordinal);
        foreach (ConfigEntry entry in SettingsTable.InOrder(present, prefix))
        {
            string path = SettingPath.Of(entry.Key, prefix);
            if (!_keys.TryGetValue(path, out List<ConfigEntry>? same))
                _keys.Add(path, same = []);
            same.Add(entry);
        }
        _inEffect = new Lazy<MergedSettings>(() =>
        {
            SettingsTable table = new(prefix, NullLogger.Instance);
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
    public static ImportPlan Make(
        string prefix, IReadOnlyList<Setting> settings, IReadOnlyList<ConfigEntry> present, bool deletesOthers)
    {
        ImportPlan plan = new(prefix, present, deletesOthers);
        foreach (Setting setting in settings)
        {
            if (!plan._imported.Add(SettingPath.Of(setting.Path)))
                throw new ArgumentException($"The setting \"{setting.Path}\" appears more than once.", nameof(settings));
        }
        foreach (Setting setting in settings)
            plan.Import(setting);
        plan.DeleteRest();
        foreach (string flag in plan._imported.Select(FeatureFlag.FlagOf).OfType<string>().Where(flag => !plan._imported.Contains(flag)))
            plan.DeleteSwitch(flag);
        return plan;
    }

    public ImportResult ToResult() => new([.. _written.Keys], [.. _deleted], _same)
    {
        Changes = [.. _deleted.Concat(_written.Keys).Order(StringComparer.Ordinal)
            .Select(key => new SettingChange(key, _present.GetValueOrDefault(key), _written.GetValueOrDefault(key)))],
        Transactions = Batches().Count,
    };

    /// <summary>Splits the changes into batches that each fit in one transaction.</summary>
    /// <exception cref="ArgumentException">A setting cannot be stored.</exception>
    public IReadOnlyList<Step[]> Batches()
    {
        // If several transactions are needed, each is first tested in a dry run. Reserve one operation per transaction
        // for the dry run's condition.
        int maxSteps = _deleted.Count + _written.Count > Limits.TransactionOperationsMax
            ? Limits.TransactionOperationsMax - 1
            : Limits.TransactionOperationsMax;
        List<Step[]> batches = [];
        List<Step> batch = [];
        int bytes = 0;
        IEnumerable<(Step Step, int Bytes)> steps = _deleted.Select(key => (Step.Delete(key), 0))
            .Concat(_written.Select(pair => (ToStep(pair.Key, pair.Value), Encoding.UTF8.GetByteCount(pair.Value.Value))));
        foreach ((Step step, int length) in steps)
        {
            if (batch.Count == maxSteps || (batch.Count > 0 && bytes + length > MaxBatchBytes))
            {
                batches.Add([.. batch]);
                batch.Clear();
                bytes = 0;
            }
            batch.Add(step);
            bytes += length;
        }
        if (batch.Count > 0)
            batches.Add([.. batch]);
        return batches;
    }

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
        JsonNode? value = setting.IsJson ? JsonText.ToNode(setting) : null;
        if (value is JsonArray)
        {
            if (!_deletesOthers && IsInEffect(path, setting.Value))
            {
                Keep(path);
                return;
            }
            _replaced.Add(path);
        }
        else if (value is JsonObject members && !_deletesOthers)
        {
            JsonObject? stored = present is null ? null : SettingsTransferExtensions.ToObject(present);
            // Importing an empty JSON object does not remove the members that are already stored.
            if (members.Count == 0 && (stored is not null || (present is null && _keys.Keys.Any(key => SettingPath.IsBelow(key, path)))))
            {
                Keep(path);
                return;
            }
            if (stored is not null)
            {
                JsonObject merged = Merge((JsonObject)stored.DeepClone(), members);
                if (JsonNode.DeepEquals(merged, stored))
                {
                    Keep(path);
                    return;
                }
                setting = setting with { Value = JsonText.ToText(merged) };
            }
        }
        else if (FeatureFlag.IsSwitch(setting.Value))
        {
            _replaced.Add(FeatureFlag.ConditionsOf(path));
        }
        if (present is not null && SettingsTransferExtensions.IsSame(present, setting))
        {
            _same++;
            _unchanged.Add(present);
            return;
        }
        _written.Add(present?.Key ?? SettingPath.ToKey(_prefix, setting.Path), setting);
    }

    private void Keep(string path)
    {
        _same++;
        _kept.Add(path);
        _unchanged.AddRange(_keys.Where(pair => IsAtOrBelow(pair.Key, path) || SettingPath.IsBelow(path, pair.Key)).SelectMany(pair => pair.Value));
    }

    private void DeleteRest()
    {
        foreach ((string path, List<ConfigEntry> same) in _keys)
        {
            if (_imported.Contains(path) || _kept.Exists(kept => SettingPath.IsBelow(path, kept)))
                continue;
            // Delete the child keys of a value that the file replaces as a whole, because they would otherwise keep
            // overriding parts of the new value.
            if (_deletesOthers || _replaced.Exists(parent => IsAtOrBelow(path, parent)))
                _deleted.UnionWith(same.Select(entry => entry.Key));
        }
    }

    /// <summary>
    /// Deletes the stored on/off value of a feature flag, because it would override the conditions that the imported
    /// file defines for the flag.
    /// </summary>
    private void DeleteSwitch(string flag)
    {
        if (_keys.TryGetValue(flag, out List<ConfigEntry>? same))
            _deleted.UnionWith(same.Where(SettingsTable.IsSwitch).Select(entry => entry.Key));
        for (string? parent = SettingPath.ParentOf(flag); parent is not null; parent = SettingPath.ParentOf(parent))
        {
            foreach (ConfigEntry entry in _keys.GetValueOrDefault(parent)?.Where(entry => !_deleted.Contains(entry.Key)) ?? [])
            {
                JsonObject? document = _written.TryGetValue(entry.Key, out Setting? written)
                    ? JsonText.ToNode(written) as JsonObject
                    : SettingsTransferExtensions.ToObject(entry);
                if (document is null || !DeleteSwitch(document, SettingPath.Split(flag[(parent.Length + 1)..])))
                    continue;
                _written[entry.Key] = new Setting(parent, JsonText.ToText(document), IsJson: true);
                _unchanged.Add(entry);
            }
        }
    }

    /// <summary>Removes a feature flag's on/off value from a JSON document.</summary>
    /// <returns>Whether the document contained such a value.</returns>
    private static bool DeleteSwitch(JsonObject document, ReadOnlySpan<string> path)
    {
        string first = path[0];
        if (document.Select(member => member.Key).FirstOrDefault(key => key.Equals(first, StringComparison.OrdinalIgnoreCase)) is not { } name)
            return false;
        return path.Length > 1
            ? document[name] is JsonObject below && DeleteSwitch(below, path[1..])
            : FeatureFlag.IsSwitch(document[name]?.ToString()) && document.Remove(name);
    }

    /// <summary>
    /// Returns whether the stored settings already produce exactly this list at the path, regardless of which keys
    /// store the items.
    /// </summary>
    private bool IsInEffect(string path, string list)
    {
        IDictionary<string, string?> wanted = JsonFlattener.Flatten(path, list, out _);
        KeyValuePair<string, string?>[] present = [.. _inEffect.Value.Where(setting => IsAtOrBelow(setting.Key, path))];
        return present.Length == wanted.Count
            && present.All(setting => wanted.TryGetValue(setting.Key, out string? value) && value == setting.Value);
    }

    private static bool IsAtOrBelow(string path, string parent) =>
        SettingPath.IsBelow(path, parent) || path.Equals(parent, StringComparison.OrdinalIgnoreCase);

    /// <summary>
    /// Merges the file's object into the stored object. Members that the file does not mention are kept, and a list is
    /// replaced as a whole.
    /// </summary>
    private static JsonObject Merge(JsonObject stored, JsonObject file)
    {
        foreach ((string name, JsonNode? value) in file)
        {
            string known = stored.Select(member => member.Key).FirstOrDefault(key => key.Equals(name, StringComparison.OrdinalIgnoreCase)) ?? name;
            if (stored[known] is JsonObject below && value is JsonObject changes)
                Merge(below, changes);
            else
                stored[known] = value?.DeepClone();
        }
        return stored;
    }
}
