using System.Text;
using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The group's configuration: keys in ordinal order, and what they were before. Invariants: <see cref="Revision"/> rises
/// by one with each change and with nothing else; a key that is bound to a session is in that session's set.
/// </summary>
internal sealed class ConfigStore(StateSettings settings, QuotaLedger quotas, long compactedRevision, long revision)
{
    private const int ContentTypesKept = 256;

    // Of a record in a snapshot: its numbers and lengths.
    private const int FixedBytes = 48;

    private static readonly SortedSet<string> NoKeys = [];

    // Only ever asked for a text that is at hand, never walked: no order of hashes shows.
    private readonly Dictionary<string, string> _contentTypes = new(StringComparer.Ordinal);

    private readonly SortedBlocks<long, SortedSet<string>, Int64Order> _bySession = new();
    private readonly SortedBlocks<string, ConfigRecord, OrdinalOrder> _records = new();
    private ulong _recordsHash;
    private long _recordBytes;

    public SortedBlocks<string, ConfigRecord, OrdinalOrder> Records => _records;

    public ConfigHistory History { get; } = new(compactedRevision);

    public StateSettings Settings => settings;

    public long Revision { get; private set; } = revision;

    /// <summary>
    /// The sum of the hashes of all records and of all changes that are kept: the same whatever order they came in, so
    /// that a change costs no more than the record that it changes.
    /// </summary>
    public ulong ContentsHash => _recordsHash + History.Hash;

    /// <summary>
    /// About what a snapshot needs for all keys, without the history, which has a limit of its own. No part of the replicated state: a
    /// record's fixed part is a guess.
    /// </summary>
    public long Bytes => _recordBytes + ((long)_records.Count * FixedBytes);

    public ConfigRecord? Find(string key) => _records.TryGet(key, out ConfigRecord? record) ? record : null;

    /// <summary>The keys that end with the session, in their order.</summary>
    public IReadOnlySet<string> KeysOf(long sessionId) =>
        _bySession.TryGet(sessionId, out SortedSet<string>? keys) ? keys : NoKeys;

    /// <summary>Null when what a revision holds can be read; otherwise why not.</summary>
    public ErrorCode? WhyUnreadable(long asked) =>
        asked > Revision ? ErrorCode.RevisionInFuture
        : asked < History.CompactedRevision ? ErrorCode.Compacted
        : null;

    /// <summary>The quota that the draft would exceed as a whole; null: none.</summary>
    public ExceededQuota? FindExceeded(ConfigDraft draft, Principal? caller) =>
        quotas.Binds(caller) ? FindExceeded(draft.Changes, caller!) : null;

    private ExceededQuota? FindExceeded(IReadOnlyDictionary<string, ConfigRecord?> changes, Principal caller) => quotas.FindExceeded(caller, ledger =>
    {
        foreach ((string key, ConfigRecord? after) in changes)
        {
            if (Find(key) is { } before)
                ledger.Count(key, before, -1);
            if (after is not null)
                ledger.Count(key, after, 1);
        }
    });

    /// <summary>Everything that a draft changes, as one revision; nothing if it changes nothing.</summary>
    public void Commit(ConfigDraft draft, long logTimeUs)
    {
        if (draft.Changes.Count == 0)
            return;
        Revision++;
        foreach ((string named, ConfigRecord? after) in draft.Changes)
        {
            // The history keeps no string of its own for each change of a key.
            string key = _records.TryGet(named, out string? kept, out ConfigRecord? before) ? kept : named;
            if (before is not null)
                Remove(key, before, isReplaced: after is not null);
            if (after is not null)
                Insert(key, after, isNew: before is null);
            History.Add(new ConfigChange(key, Revision, logTimeUs, draft.UnixMs, before, after));
        }
    }

    /// <summary>At the end of each entry: what the limits no longer allow is compacted.</summary>
    public void Tidy(long logTimeUs)
    {
        // Before, so that what this entry itself has changed is there for those who watch it, whatever is compacted.
        History.DropBacklog();
        History.Compact(settings, Revision, logTimeUs);
    }

    /// <summary>From a snapshot.</summary>
    public void Restore(string key, ConfigRecord record) => Insert(key, record, isNew: true);

    /// <summary>A million keys share a few content types: one string each, not a million.</summary>
    public string OneInstance(string contentType)
    {
        if (_contentTypes.TryGetValue(contentType, out string? kept))
            return kept;
        if (_contentTypes.Count < ContentTypesKept)
            _contentTypes.Add(contentType, contentType);
        return contentType;
    }

    /// <summary>With the writer's name, which counts for no quota.</summary>
    private static long SizeOf(string key, ConfigRecord record) =>
        record.SizeWith(key) + (record.Writer is { } writer ? Encoding.UTF8.GetByteCount(writer) : 0);

    private void Insert(string key, ConfigRecord record, bool isNew)
    {
        if (isNew)
            _records.Add(key, record);
        else
            _records.Replace(key, record);
        _recordsHash += record.HashWith(key);
        _recordBytes += SizeOf(key, record);
        quotas.Count(key, record, 1);
        if (record.SessionId == 0)
            return;
        if (!_bySession.TryGet(record.SessionId, out SortedSet<string>? keys))
            _bySession.Add(record.SessionId, keys = new SortedSet<string>(StringComparer.Ordinal));
        keys.Add(key);
    }

    private void Remove(string key, ConfigRecord record, bool isReplaced)
    {
        if (!isReplaced)
            _records.Remove(key);
        _recordsHash -= record.HashWith(key);
        _recordBytes -= SizeOf(key, record);
        quotas.Count(key, record, -1);
        if (record.SessionId == 0 || !_bySession.TryGet(record.SessionId, out SortedSet<string>? keys))
            return;
        keys.Remove(key);
        if (keys.Count == 0)
            _bySession.Remove(record.SessionId);
    }
}
