using Coordinator.Raft.Log;

namespace Coordinator.Raft;

/// <summary>
/// An in-memory Raft log, used in tests, as a cache and as a copy of a durable log. Append, read and compact operations
/// do not copy entries. This type is not thread-safe.
/// </summary>
/// <remarks>
/// The entries are always consecutive. The log also knows the term of the entry that precedes its first entry.
/// </remarks>
public sealed class MemoryStorage : IRaftStorage
{
    private readonly EntryRingBuffer _entries;
    private HardState _hardState;
    private ConfState _confState;
    private Snapshot? _snapshot;
    private Term _compactedTerm;

    /// <summary>Creates an empty log that starts at index 1, for a peer that does not belong to a group yet.</summary>
    public MemoryStorage()
        : this(new ConfState())
    {
    }

    /// <summary>
    /// Creates an empty log that starts at index 1, for a member of a new group. All members must start with the same
    /// membership.
    /// </summary>
    public MemoryStorage(ConfState members)
    {
        _entries = new EntryRingBuffer(1);
        _confState = members;
    }

    public long FirstIndex => _entries.First;

    public long LastIndex => _entries.Last;

    /// <summary>
    /// Creates an in-memory log from a peer's durable state. The entries start right after the snapshot, or earlier if
    /// older entries were retained for slow followers.
    /// </summary>
    /// <param name="confState">The membership as of the applied index, which is at or after the snapshot.</param>
    public static MemoryStorage Load(
        HardState hardState, ConfState confState, Snapshot snapshot, ReadOnlySpan<Entry> entries)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        MemoryStorage storage = new() { _hardState = hardState, _snapshot = snapshot };
        storage._confState = confState;
        storage._entries.Reset(snapshot.Index + 1);
        storage._compactedTerm = snapshot.Term;
        if (!entries.IsEmpty && entries[0].Index <= snapshot.Index)
        {
            // The entries start at or before the snapshot. Treat the first entry as compacted, because the term of its
            // predecessor is no longer known.
            storage._entries.Reset(entries[0].Index + 1);
            storage._compactedTerm = entries[0].Term;
            entries = entries[1..];
        }

        storage._entries.Append(entries);
        Invariant.Require(
            storage.TermAt(snapshot.Index) == snapshot.Term,
            $"the log [{storage.FirstIndex}, {storage.LastIndex}] does not contain the snapshot's entry {snapshot.Index}");
        return storage;
    }

    public (HardState HardState, ConfState ConfState) InitialState() => (_hardState, _confState);

    public EntrySlice Entries(long lo, long hi, long maxBytes) => _entries.Slice(lo, hi, maxBytes);

    public Term? TermAt(long index) =>
        index == FirstIndex - 1 ? _compactedTerm
        : index >= FirstIndex && index <= LastIndex ? _entries[index].Term
        : null;

    public Snapshot? Snapshot() => _snapshot;

    public void SetHardState(HardState hardState) => _hardState = hardState;

    /// <summary>
    /// Appends log entries. The new entries replace all existing entries from the first new index onward. Entries that
    /// were already compacted are skipped.
    /// </summary>
    public void Append(ReadOnlySpan<Entry> entries)
    {
        if (!entries.IsEmpty && entries[0].Index < FirstIndex)
        {
            entries = entries[(int)Math.Min(FirstIndex - entries[0].Index, entries.Length)..];
        }

        if (entries.IsEmpty)
        {
            return;
        }

        if (entries[0].Index <= LastIndex)
        {
            _entries.TruncateFrom(entries[0].Index);
        }

        _entries.Append(entries);
    }

    /// <summary>
    /// Replaces the whole log with a snapshot. Returns <see langword="false"/> if the current snapshot is at least as
    /// recent.
    /// </summary>
    public bool ApplySnapshot(Snapshot snapshot)
    {
        ArgumentNullException.ThrowIfNull(snapshot);
        if (_snapshot is not null && _snapshot.Index >= snapshot.Index)
        {
            return false;
        }

        _snapshot = snapshot;
        _confState = snapshot.ConfState;
        _compactedTerm = snapshot.Term;
        _entries.Reset(snapshot.Index + 1);
        return true;
    }

    /// <summary>
    /// Creates the snapshot that is sent to followers, from the state at an applied index. The log is not changed until
    /// <see cref="Compact"/> is called.
    /// </summary>
    /// <returns>The new snapshot.</returns>
    public Snapshot CreateSnapshot(long index, ConfState confState, ReadOnlyMemory<byte> data)
    {
        Term? term = TermAt(index);
        Invariant.Require(term is not null, $"snapshot {index} is outside the log [{FirstIndex}, {LastIndex}]");
        Invariant.Require(
            _snapshot is null || index >= _snapshot.Index, $"snapshot {index} is older than the current snapshot {_snapshot?.Index}");
        _snapshot = new Snapshot(index, term.Value, confState, data);
        _confState = confState;
        return _snapshot;
    }

    /// <summary>
    /// Drops all entries up to and including an applied index. Does nothing if they were already compacted.
    /// </summary>
    public void Compact(long throughIndex)
    {
        if (throughIndex < FirstIndex)
        {
            return;
        }

        Invariant.Require(throughIndex <= LastIndex, $"compaction to {throughIndex} is beyond the last index {LastIndex}");
        _compactedTerm = _entries[throughIndex].Term;
        _entries.DropThrough(throughIndex);
    }
}
