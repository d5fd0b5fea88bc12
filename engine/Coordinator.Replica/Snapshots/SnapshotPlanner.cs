using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// Decides when a snapshot is due and follows it into storage. Invariant: one at a time; its chunks are written only
/// when the log up to its index is durable here (rule 8), and that is the log which it is of.
/// </summary>
internal sealed class SnapshotPlanner(ReplicaOptions options, SnapshotPointer stored, long epoch, long appliedIndex)
{
    private SnapshotSource? _waiting;
    private SnapshotSource? _writing;
    private long _writingId;
    private long _lastId;

    // What an earlier activation has applied is handed out again, but not applied again: it counts from the start, or a
    // database that fails again and again would let the log grow without end.
    private long _entries = appliedIndex - stored.Index;
    private long _bytes;
    private long _lastBytes = stored.Bytes;
    private bool _isAskedFor;

    /// <summary>A snapshot is due, however little has been applied.</summary>
    public void AskFor() => _isAskedFor = true;

    public void Applied(in Entry entry)
    {
        _entries++;
        _bytes += entry.Data.Length;
    }

    public bool IsDue => !IsUnderWay && (_isAskedFor || _entries >= EntriesMax || _bytes >= options.SnapshotBytes);

    // A large state costs as much as hundreds of thousands of entries to write: less often, its share in each of them stays small.
    private long EntriesMax =>
        options.SnapshotEntries * Math.Clamp(_lastBytes / ReplicaOptions.SmallSnapshotBytes, 1, ReplicaOptions.SnapshotStretchMax);

    /// <summary>None is due, and none under way.</summary>
    public bool IsIdle => !IsUnderWay && !IsDue;

    public void Taken(FrozenState state)
    {
        _waiting = SnapshotSource.Of(state);
        _isAskedFor = false;
        _entries = 0;
        _bytes = 0;
    }

    /// <param name="durable">
    /// The index alone says too little: where the state is ahead of the log, a tail of an older term may still be stored
    /// there, and go.
    /// </param>
    public SnapshotBytes? TryBeginOwn(MemoryStorage durable)
    {
        if (_waiting is null || _writing is not null || !IsDurable(_waiting.Snapshot, durable))
            return null;
        SnapshotSource own = _waiting;
        _waiting = null;
        return Begin(own);
    }

    private static bool IsDurable(Snapshot snapshot, MemoryStorage log) => log.TermAt(snapshot.Index) == snapshot.Term;

    /// <summary>A leader's snapshot goes first; an own one that is under way is overtaken and becomes garbage.</summary>
    public SnapshotBytes? TryBeginInstall(Snapshot install)
    {
        if (ReferenceEquals(_writing?.Snapshot, install))
            return null;
        _waiting = null;
        _entries = 0;
        _bytes = 0;
        return Begin(new SnapshotSource(install, Own: null));
    }

    public long? CountBytesBeingWritten() => _writing?.Chunks().Sum(chunk => (long)chunk.Length);

    /// <param name="bytes">What was written in all.</param>
    public PreparedSnapshot? Written(long id, long bytes)
    {
        if (_writing?.Snapshot is not { } snapshot || id != _writingId)
            return null;
        _writing = null;
        _lastBytes = bytes;
        return new PreparedSnapshot(
            snapshot, new SnapshotPointer(epoch, id, snapshot.Index, snapshot.Term, SnapshotPointer.ChunksOf(bytes), bytes));
    }

    /// <summary>Forgotten: a failed own snapshot is due again later, a failed install is begun again.</summary>
    public void Failed(long id)
    {
        if (id != _writingId)
            return;
        _writing = null;
    }

    private bool IsUnderWay => _waiting is not null || _writing is not null;

    private SnapshotBytes Begin(SnapshotSource source)
    {
        _writing = source;
        _writingId = ++_lastId;
        return new SnapshotBytes(epoch, _writingId, source);
    }
}
