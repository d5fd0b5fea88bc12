namespace Coordinator.Raft.Log;

/// <summary>
/// The tail of the log that is not yet in storage, and any snapshot that is not yet stored. Entries and snapshots stay
/// here while they are being written, until storage confirms the write.
/// </summary>
/// <remarks>First &lt;= NextToWrite &lt;= Last + 1 always holds, and a snapshot precedes the entries.</remarks>
internal sealed class UnstableLog
{
    private readonly EntryRingBuffer _entries;
    private bool _snapshotInProgress;

    // The index of the first membership change that is not yet in storage, or 0 if there is none.
    private long _firstConfChange;

    public UnstableLog(long nextIndex)
    {
        _entries = new EntryRingBuffer(nextIndex);
        NextToWrite = nextIndex;
    }

    /// <summary>The index of the first entry that is not yet durable in storage.</summary>
    public long First => _entries.First;

    /// <summary>The index of the first entry that has not been handed out for writing.</summary>
    public long NextToWrite { get; private set; }

    public Snapshot? Snapshot { get; private set; }

    public bool HasEntries => _entries.Count > 0;

    /// <summary>
    /// The index of the last unstable entry or of the pending snapshot, or <see langword="null"/> if there is neither.
    /// </summary>
    public long? LastIndex => HasEntries ? _entries.Last : Snapshot?.Index;

    public bool HasEntriesToWrite => NextToWrite <= _entries.Last;

    public Snapshot? SnapshotToWrite => _snapshotInProgress ? null : Snapshot;

    /// <summary>
    /// The last index before the first membership change that is not yet in storage, or <see cref="long.MaxValue"/> if
    /// there is no such change.
    /// </summary>
    public long LastBeforeConfChange => _firstConfChange == 0 ? long.MaxValue : _firstConfChange - 1;

    public EntrySlice EntriesToWrite() => _entries.Slice(NextToWrite, _entries.Last + 1, long.MaxValue);

    public EntrySlice Slice(long lo, long hi, long maxBytes) => _entries.Slice(lo, hi, maxBytes);

    public bool TryGetTerm(long index, out Term term)
    {
        if (index >= _entries.First && index <= _entries.Last)
        {
            term = _entries[index].Term;
            return true;
        }

        bool isSnapshot = Snapshot is not null && Snapshot.Index == index;
        term = isSnapshot ? Snapshot!.Term : default;
        return isSnapshot;
    }

    /// <summary>Records that all unstable entries and the snapshot have been handed out for writing.</summary>
    public void AcceptInProgress()
    {
        NextToWrite = _entries.Last + 1;
        _snapshotInProgress = Snapshot is not null;
    }

    /// <summary>
    /// Marks all entries up to a position as stored. The call is ignored unless the log still has an entry with that
    /// index and term, because the entries may have been replaced during the write.
    /// </summary>
    public void StableTo(LogPosition position)
    {
        if (position.Index < _entries.First
            || position.Index > _entries.Last
            || _entries[position.Index].Term != position.Term)
        {
            return;
        }

        _entries.DropThrough(position.Index);
        NextToWrite = Math.Max(NextToWrite, _entries.First);
        if (_firstConfChange != 0 && _firstConfChange < _entries.First)
        {
            _firstConfChange = FindConfChange(_entries.First);
        }
    }

    public void StableSnapshotTo(long index)
    {
        if (Snapshot?.Index == index)
        {
            Snapshot = null;
            _snapshotInProgress = false;
        }
    }

    public void Restore(Snapshot snapshot)
    {
        Reset(snapshot.Index + 1);
        Snapshot = snapshot;
        _snapshotInProgress = false;
    }

    public void Append(in Entry entry)
    {
        _entries.Append(entry);
        if (_firstConfChange == 0 && entry.Type != EntryType.Normal)
        {
            _firstConfChange = entry.Index;
        }
    }

    /// <summary>Removes all entries at and after an index.</summary>
    public void TruncateFrom(long index)
    {
        if (index <= _entries.First)
        {
            // Storage may also have entries from this index on. They are replaced when the new entries are written.
            Reset(index);
            return;
        }

        _entries.TruncateFrom(index);
        NextToWrite = Math.Min(NextToWrite, index);
        if (_firstConfChange >= index)
        {
            _firstConfChange = 0;
        }
    }

    private void Reset(long nextIndex)
    {
        _entries.Reset(nextIndex);
        NextToWrite = nextIndex;
        _firstConfChange = 0;
    }

    private long FindConfChange(long from)
    {
        for (long index = from; index <= _entries.Last; index++)
        {
            if (_entries[index].Type != EntryType.Normal)
            {
                return index;
            }
        }

        return 0;
    }
}
