namespace Coordinator.Replica.State;

/// <summary>
/// Enumerates the keys with a prefix as of a revision, in ordinal order, by merging the current keys with the keys in
/// the history. The store must not change during the enumeration.
/// </summary>
internal ref struct ConfigCursor
{
    private readonly string _prefix;
    private readonly long _revision;
    private SortedBlocks<string, ConfigRecord, OrdinalOrder>.Cursor _present;
    private SortedBlocks<string, ChangeQueue, OrdinalOrder>.Cursor _changed;
    private bool _hasPresent;
    private bool _hasChanged;

    /// <summary>Creates a cursor that is positioned before the first matching key.</summary>
    /// <param name="after">The key after which to start, or an empty string to start at the beginning.</param>
    /// <param name="revision">The revision to read, or 0 for the current state.</param>
    public ConfigCursor(ConfigStore store, string prefix, string after, long revision)
    {
        _prefix = prefix;
        _revision = revision;
        _present = StateQueries.Start(store.Records, prefix, after);
        _changed = StateQueries.Start(store.History.ByKey, prefix, after);
        MovePresent();
        if (revision != 0)
            MoveChanged();
        Key = "";
        Current = null!;
    }

    public string Key { get; private set; }

    public ConfigRecord Current { get; private set; }

    public bool MoveNext()
    {
        while (_hasPresent || _hasChanged)
        {
            int order = !_hasChanged ? -1 : !_hasPresent ? 1 : string.CompareOrdinal(_present.Key, _changed.Key);
            Key = order <= 0 ? _present.Key : _changed.Key;
            ConfigRecord? record = order <= 0 ? _present.Current : null;
            if (order >= 0 && ConfigHistory.ChangedSince(_changed.Current, _revision, out ConfigRecord? then))
                record = then;
            if (order <= 0)
                MovePresent();
            if (order >= 0)
                MoveChanged();
            if (record is null)
                continue;
            Current = record;
            return true;
        }
        return false;
    }

    private void MovePresent() =>
        _hasPresent = _present.MoveNext() && _present.Key.StartsWith(_prefix, StringComparison.Ordinal);

    private void MoveChanged() =>
        _hasChanged = _changed.MoveNext() && _changed.Key.StartsWith(_prefix, StringComparison.Ordinal);
}
