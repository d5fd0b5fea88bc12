namespace Coordinator.Raft.Log;

/// <summary>A peer's log, which consists of the stored entries followed by the unstable entries.</summary>
/// <remarks>
/// Applied &lt;= Applying &lt;= Committed &lt;= LastIndex always holds, and the first three never decrease.
/// </remarks>
internal sealed partial class RaftLog
{
    private readonly IRaftStorage _storage;
    private readonly EntryApplyPolicy _entryApplyPolicy;

    public RaftLog(IRaftStorage storage, long maxApplyingBytes, EntryApplyPolicy entryApplyPolicy)
    {
        _storage = storage;
        _entryApplyPolicy = entryApplyPolicy;
        Unstable = new UnstableLog(storage.LastIndex + 1);
        // Compacted entries have already been committed and applied.
        Committed = storage.FirstIndex - 1;
        Apply = new EntryApplyTracker(Committed, maxApplyingBytes);
    }

    public UnstableLog Unstable { get; }

    public EntryApplyTracker Apply { get; }

    /// <summary>The highest index that is known to be stored on a quorum (Raft §5.3).</summary>
    public long Committed { get; private set; }

    public long Applied => Apply.Applied;

    public long FirstIndex => Unstable.Snapshot is { } snapshot ? snapshot.Index + 1 : _storage.FirstIndex;

    public long LastIndex => Unstable.LastIndex ?? _storage.LastIndex;

    public LogPosition Last
    {
        get
        {
            long last = LastIndex;
            bool known = TryGetTerm(last, out Term term);
            Invariant.Require(known, $"the last entry, {last}, has no term");
            return new LogPosition(last, term);
        }
    }

    /// <summary>
    /// Gets the term of the entry at an index in [FirstIndex - 1, LastIndex]. The term of the last compacted entry
    /// (FirstIndex - 1) is retained for the log consistency check.
    /// </summary>
    public bool TryGetTerm(long index, out Term term)
    {
        if (Unstable.TryGetTerm(index, out term))
        {
            return true;
        }

        if (index + 1 < FirstIndex || index > LastIndex)
        {
            return false;
        }

        Term? stored = _storage.TermAt(index);
        term = stored ?? default;
        return stored is not null;
    }

    public bool Matches(LogPosition position) =>
        TryGetTerm(position.Index, out Term term) && term == position.Term;

    /// <summary>
    /// Handles AppendEntries (Raft §5.3). Returns <see langword="false"/> if the log does not contain
    /// <paramref name="previous"/>. If a new entry conflicts with an existing entry, the log is truncated at that
    /// index. Entries that are already present stay unchanged, because the message may be stale.
    /// </summary>
    public bool TryAppend(LogPosition previous, EntrySlice entries, long leaderCommit)
    {
        if (!Matches(previous))
        {
            return false;
        }

        int known = CountKnown(entries);
        if (known < entries.Count)
        {
            ReplaceFrom(entries.Slice(known));
        }

        CommitTo(Math.Min(leaderCommit, previous.Index + entries.Count));
        return true;
    }

    /// <summary>
    /// Appends a leader's own entry to the end of the log. A leader never overwrites entries (Leader Append-Only,
    /// §5.3).
    /// </summary>
    public void AppendOwn(in Entry entry) => Unstable.Append(entry);

    public void CommitTo(long index)
    {
        if (index > Committed)
        {
            Invariant.Require(
                index <= LastIndex, $"commit index {index} is beyond the last entry {LastIndex}: the log was truncated or lost");
            Committed = index;
        }
    }

    /// <summary>
    /// Commits all entries up to a position if the entry at that position is from the leader's term. An entry from an
    /// earlier term cannot be committed by counting replicas, because a later leader could overwrite it (Raft §5.4.2).
    /// </summary>
    public bool TryCommit(LogPosition position)
    {
        if (position.Index <= Committed || position.Term == Term.Zero || !Matches(position))
        {
            return false;
        }

        CommitTo(position.Index);
        return true;
    }

    public void Restore(Snapshot snapshot)
    {
        Committed = snapshot.Index;
        Unstable.Restore(snapshot);
    }

    /// <summary>
    /// Returns the snapshot to send to a follower: the pending snapshot if there is one, and otherwise the stored
    /// snapshot.
    /// </summary>
    public Snapshot? Snapshot() => Unstable.Snapshot ?? _storage.Snapshot();

    /// <summary>
    /// Searches backward from <paramref name="index"/> for the first entry that could match another peer's log. That
    /// entry has an unknown term or a term of at most <paramref name="term"/>. Terms never decrease along a log, so the
    /// skipped entries cannot match. An unknown term is returned as zero.
    /// </summary>
    public LogPosition FindPossibleMatch(long index, Term term)
    {
        for (; index > 0; index--)
        {
            if (!TryGetTerm(index, out Term own))
            {
                return new LogPosition(index, Term.Zero);
            }

            if (own <= term)
            {
                return new LogPosition(index, own);
            }
        }

        return default;
    }

    /// <summary>
    /// Gets the entries starting at an index. Returns <see langword="false"/> if they have been compacted.
    /// </summary>
    public bool TryGetEntries(long from, long maxBytes, out EntrySlice entries)
    {
        long last = LastIndex;
        bool available = from >= FirstIndex;
        entries = available && from <= last ? Slice(from, last + 1, maxBytes) : EntrySlice.Empty;
        return available || from > last;
    }

    /// <summary>
    /// Returns the stored and unstable entries in [lo, hi), limited to <paramref name="maxBytes"/> but at least one
    /// entry.
    /// </summary>
    public EntrySlice Slice(long lo, long hi, long maxBytes)
    {
        long cut = Math.Min(hi, Unstable.First);
        if (lo >= cut)
        {
            return Unstable.Slice(lo, hi, maxBytes);
        }

        EntrySlice stored = _storage.Entries(lo, cut, maxBytes);
        if (stored.Count < cut - lo || cut == hi)
        {
            return stored;
        }

        long left = maxBytes - (maxBytes == long.MaxValue ? 0 : EntrySizeCalculator.Encoded(stored.Span));
        if (left <= 0)
        {
            return stored;
        }

        EntrySlice rest = Unstable.Slice(cut, hi, left);
        return rest.Count == 1 && EntrySizeCalculator.Encoded(rest[0]) > left
            ? stored
            : new EntrySlice([.. stored.Span, .. rest.Span], 0, stored.Count + rest.Count);
    }

    private int CountKnown(EntrySlice entries)
    {
        int known = 0;
        while (known < entries.Count && Matches(new LogPosition(entries[known].Index, entries[known].Term)))
        {
            known++;
        }

        return known;
    }

    private void ReplaceFrom(EntrySlice entries)
    {
        long from = entries[0].Index;
        Invariant.Require(from > Committed, $"entry {from} conflicts with a committed entry (commit {Committed})");
        if (from <= LastIndex)
        {
            Unstable.TruncateFrom(from);
        }

        foreach (ref readonly Entry entry in entries.Span)
        {
            Unstable.Append(entry);
        }
    }
}
