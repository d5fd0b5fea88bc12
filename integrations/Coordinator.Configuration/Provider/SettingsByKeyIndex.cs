using System.Collections.Concurrent;
using Coordinator.Client;
using Coordinator.Client.Configuration;
using Coordinator.Client.Configuration.Parsing;
using Coordinator.Client.Partitions;
using Coordinator.Client.Secrets;
using Coordinator.Contracts.Settings;
using Coordinator.Settings.Flags;
using Coordinator.Settings.Rollouts;
using Coordinator.Settings.Values;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// All keys under a prefix, and the settings that they produce. If two keys define the same setting, the key with the
/// deeper path wins. At equal depth, the key that was written last wins. This type is not thread-safe.
/// </summary>
/// <param name="cache">Limits the memory of expanded JSON values. The default is the cache of the process.</param>
internal sealed class SettingsByKeyIndex(string prefix, ILogger log, ExpandedDocumentCache? cache = null)
{
    private const int MaxFormerSecrets = 1_000;

    private readonly ExpandedDocumentCache _cache = cache ?? ExpandedDocumentCache.Shared;
    private readonly ConcurrentQueue<string> _formerSecrets = new();
    private readonly Dictionary<string, ConfigEntry> _entries = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Used> _used = new(StringComparer.Ordinal);

    /// <summary>The stored entries, with each invalid value replaced by the previous valid value.</summary>
    public IEnumerable<ConfigEntry> Entries => UnorderedEntries.OrderBy(entry => entry.Key, StringComparer.Ordinal);

    /// <summary>
    /// The entries that are invalid or look like malformed JSON, and that have no valid previous value.
    /// </summary>
    public IReadOnlyList<ConfigEntry> Broken => [.. _entries.Values.Where(IsBroken)];

    /// <summary>The keys that use a previous value, because their latest value cannot be parsed.</summary>
    public IReadOnlyList<string> OutdatedKeys =>
        [.. _used.Where(used => !IsSame(used.Value.Entry, _entries[used.Key])).Select(used => used.Key)];

    /// <summary>The modify revision of each stored key, even if its value is invalid.</summary>
    public IReadOnlyList<(string Key, long Revision)> Revisions => [.. _entries.Values.Select(entry => (entry.Key, entry.ModifyRevision))];

    /// <summary>Replaced secrets, which the application can still hold in its options. Any thread can read.</summary>
    public IEnumerable<string> FormerSecrets => _formerSecrets;

    /// <summary>Whether any entry has changed since the last merge.</summary>
    public bool IsChanged { get; private set; }

    private IEnumerable<ConfigEntry> UnorderedEntries => _entries.Values.Select(entry => FindUsed(entry.Key) ?? entry);

    /// <summary>Replaces all entries.</summary>
    public void Replace(IReadOnlyCollection<ConfigEntry> entries)
    {
        HashSet<string> kept = [.. entries.Select(entry => entry.Key)];
        List<string> deleted = [.. _entries.Keys.Where(key => !kept.Contains(key))];
        List<ConfigEntry> changed =
            [.. entries.Where(entry => !_entries.TryGetValue(entry.Key, out ConfigEntry? known) || !IsSame(known, entry))];
        deleted.ForEach(Remove);
        changed.ForEach(Put);
    }

    /// <summary>Adds or updates an entry. An invalid value leaves the setting unchanged.</summary>
    public void Put(ConfigEntry entry)
    {
        if (PartitionedServiceKeyNames.IsRecord(entry.Key))
            return;
        IsChanged = true;
        _entries[entry.Key] = entry;
        ParsedConfigEntry? setting = ParsedConfigEntry.Read(entry, SettingPath.Of(entry.Key, prefix), out string? problem);
        Used? former = _used.GetValueOrDefault(entry.Key);
        // Accept a value that looks like malformed JSON, because the value may be intended as plain text. However, if
        // the previous value was a JSON document, treat the new value as a mistake and keep the previous value.
        if (setting is not null && (problem is null || former?.Setting.IsDocument != true))
        {
            Retire(former);
            _used[entry.Key] = new Used(entry, KeySettings.Of(entry, setting, _cache), IsDoubtful: problem is not null);
            if (problem is not null)
                ConfigurationProviderLogMessages.TakenAsText(log, entry.Key, problem);
        }
        else if (former is not null)
        {
            ConfigurationProviderLogMessages.ValueRejected(log, entry.Key, entry.ModifyRevision, problem);
        }
        else
        {
            ConfigurationProviderLogMessages.ValueLeftOut(log, entry.Key, entry.ModifyRevision, problem);
        }
    }

    /// <summary>
    /// Supplies a previous value as a possible replacement for the invalid value of a <see cref="Broken"/> key. Supply
    /// the previous values from newest to oldest.
    /// </summary>
    /// <returns>
    /// True if the search for this key is complete, or false if the caller should supply the next older value.
    /// </returns>
    public bool PutFormer(ConfigEntry former)
    {
        if (!_entries.TryGetValue(former.Key, out ConfigEntry? entry) || !IsBroken(entry))
            return true;
        if (ParsedConfigEntry.Read(former, SettingPath.Of(former.Key, prefix), out string? problem) is not { } setting)
            return false;
        bool isCertain = problem is null;
        // Use the previous value in two cases. In the first case, the current value is unusable. In the second case,
        // the current value is malformed JSON and the previous value was a valid JSON document. If the previous value
        // was plain text, treat the current value as plain text too.
        if (!_used.ContainsKey(former.Key) || (isCertain && setting.IsDocument))
        {
            IsChanged = true;
            _used[former.Key] = new Used(former, KeySettings.Of(former, setting, _cache), IsDoubtful: !isCertain);
            ConfigurationProviderLogMessages.FormerUsed(log, former.Key, former.ModifyRevision, entry.ModifyRevision);
        }
        return isCertain;
    }

    public void Remove(string key)
    {
        IsChanged |= !PartitionedServiceKeyNames.IsRecord(key);
        _entries.Remove(key);
        _used.Remove(key, out Used? former);
        Retire(former);
    }

    /// <summary>
    /// Merges the entries into a new dictionary, because readers may still use the previous dictionary.
    /// </summary>
    public MergedSettings Merge()
    {
        Used[] all = [.. _used.Values];
        MergedSettings merged = new()
        {
            Secrets = new(() => [.. all.SelectMany(SecretsOf)]),
            Overrides = FeatureFlagOverride.ReadAll(all.Select(used => used.Entry), prefix),
            WithoutFalseKeys = new(() => MergeWithoutFalseKeys(all, prefix)),
        };
        foreach (ConfigEntry entry in MergedSettings.InEffect(UnorderedEntries, prefix))
        {
            if (_used.TryGetValue(entry.Key, out Used? used))
                merged.Take(used.Setting);
        }
        IsChanged = false;
        return merged;
    }

    /// <summary>
    /// Returns the settings that would result from writing the given changes after all current entries.
    /// </summary>
    /// <param name="unreadable">A description of the invalid values, or null if all values are valid.</param>
    public MergedSettings MergeWith(IReadOnlyList<RolloutSettingChange> changes, out string? unreadable)
    {
        unreadable = null;
        SettingsByKeyIndex changed = Copy();
        foreach (RolloutSettingChange change in changes)
        {
            if (change.After is not { } after)
            {
                changed.Remove(change.Key);
                continue;
            }
            // A rollout does not say which of its values are secret.
            ConfigEntry entry = new() { Key = change.Key, Value = after.ToBytes(), ContentType = after.Type, ModifyRevision = long.MaxValue, IsSecret = true };
            changed.Put(entry);
            if (!changed._used.TryGetValue(change.Key, out Used? used) || used.Entry != entry)
            {
                ParsedConfigEntry.Read(entry, SettingPath.Of(change.Key, prefix), out string? problem);
                unreadable = $"{unreadable} {change.Key}: {problem}".TrimStart();
            }
        }
        return changed.Merge();
    }

    /// <summary>Returns an index of <see cref="Entries"/> that logs nothing and shares the parsed values.</summary>
    public SettingsByKeyIndex Copy()
    {
        SettingsByKeyIndex copy = new(prefix, NullLogger.Instance, _cache);
        foreach ((string key, ConfigEntry entry) in _entries)
        {
            copy._entries[key] = _used.TryGetValue(key, out Used? used) ? used.Entry : entry;
            if (used is not null)
                copy._used[key] = used;
        }
        return copy;
    }

    /// <summary>Returns the entry that supplies a key's settings, or null if the key has none.</summary>
    public ConfigEntry? FindUsed(string key) => _used.GetValueOrDefault(key)?.Entry;

    /// <summary>Returns the keys whose settings come from different entries in two indexes.</summary>
    public IEnumerable<string> KeysDifferentFrom(SettingsByKeyIndex other) => _used
        .Where(used => other.FindUsed(used.Key) is not { } theirs || !IsSame(used.Value.Entry, theirs)).Select(used => used.Key)
        .Concat(other._used.Keys.Where(key => !_used.ContainsKey(key)));

    /// <summary>Takes a key's parsed value, or its absence, from another index.</summary>
    public void TakeFrom(SettingsByKeyIndex other, string key)
    {
        if (other._used.TryGetValue(key, out Used? used))
        {
            (_entries[key], _used[key]) = (used.Entry, used);
            return;
        }
        _entries.Remove(key);
        _used.Remove(key);
    }

    private static MergedSettings MergeWithoutFalseKeys(Used[] all, string prefix)
    {
        Dictionary<string, Used> kept = all.Where(used => !IsFalse(used.Entry)).ToDictionary(used => used.Entry.Key, StringComparer.Ordinal);
        MergedSettings merged = new();
        foreach (ConfigEntry entry in MergedSettings.InEffect(kept.Values.Select(used => used.Entry), prefix))
            merged.Take(kept[entry.Key].Setting);
        return merged;

        static bool IsFalse(ConfigEntry entry) => MergedSettings.IsSwitch(entry) && !bool.Parse(TextDecoder.Decode(entry.Value.Span)!);
    }

    private static IEnumerable<string> SecretsOf(Used used) => used.Setting.Settings
        .Where(setting => used.Entry.IsSecret || SecretSettingDetector.IsSecretByKey(used.Entry.Key, setting.Key, setting.Value)
            || SecretSettingDetector.Holds(setting.Key, setting.Value))
        .SelectMany(setting => SecretRedactor.WithCredentials(setting.Value ?? ""));

    private void Retire(Used? former)
    {
        foreach (string secret in former is null ? [] : SecretsOf(former).Where(secret => !_formerSecrets.Contains(secret)))
        {
            _formerSecrets.Enqueue(secret);
            if (_formerSecrets.Count > MaxFormerSecrets)
                _formerSecrets.TryDequeue(out _);
        }
    }

    private bool IsBroken(ConfigEntry entry) => !_used.TryGetValue(entry.Key, out Used? used) || used.IsDoubtful;

    // Compare the values too, because a restored cluster may have assigned the same revision to a different value.
    private static bool IsSame(ConfigEntry known, ConfigEntry entry) => ReferenceEquals(known, entry)
        || (known.ModifyRevision == entry.ModifyRevision && known.ContentType == entry.ContentType && known.IsSecret == entry.IsSecret
        && known.Value.Span.SequenceEqual(entry.Value.Span));

    /// <summary>The setting in use for a key.</summary>
    /// <param name="Entry">The entry that the setting was read from, which is the current or a previous value.</param>
    /// <param name="IsDoubtful">Whether the value is text that looks like malformed JSON.</param>
    private sealed record Used(ConfigEntry Entry, KeySettings Setting, bool IsDoubtful);
}
