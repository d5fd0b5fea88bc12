using Coordinator.Raft;
using Coordinator.Replica.State;
using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>Decides when a snapshot is due and tracks it until it is stored.</summary>
/// <remarks>
/// Only one snapshot is written at a time. Its chunks are written only after the local log has durably stored the
/// snapshot's last entry with the same term (rule 8).
/// </remarks>
internal sealed class SnapshotPlanner(ReplicaOptions options, SnapshotPointer stored, long epoch, long appliedIndex)
{
    private SnapshotSource? _waiting;
    private SnapshotSource? _writing;
    private long _writingId;
    private long _lastId;

    // Count the entries that earlier activations applied, because they are redelivered but not applied again.
    // Otherwise, a database that fails repeatedly would let the log grow without bound.
    private long _entries = appliedIndex - stored.Index;
    private long _bytes;
    private long _lastBytes = stored.Bytes;
    private bool _isAskedFor;

    /// <summary>Makes a snapshot due regardless of how many entries were applied.</summary>
    public void AskFor() => _isAskedFor = true;

    public void Applied(in Entry entry)
    {
        _entries++;
        _bytes += entry.Data.Length;
    }

    public bool IsDue => !IsUnderWay && (_isAskedFor || _entries >= EntriesMax || _bytes >= options.SnapshotBytes);

    // Writing a large state costs as much as hundreds of thousands of entries, so write it less often to keep the cost
    // per entry small.
    private long EntriesMax =>
        options.SnapshotEntries * Math.Clamp(_lastBytes / ReplicaOptions.SmallSnapshotBytes, 1, ReplicaOptions.SnapshotStretchMax);

    /// <summary>Whether no snapshot is due or in progress.</summary>
    public bool IsIdle => !IsUnderWay && !IsDue;

    public void Taken(FrozenState state)
    {
        _waiting = SnapshotSource.Of(state);
        _isAskedFor = false;
        _entries = 0;
        _bytes = 0;
    }

    /// <summary>Starts to write the waiting local snapshot if its last entry is durable.</summary>
    /// <param name="durable">
    /// The stored log. The term must match as well as the index, because the log can still have an obsolete tail while
    /// the state is ahead of it.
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

    /// <summary>
    /// Starts to write a leader's snapshot. It supersedes any local snapshot in progress, whose chunks become garbage.
    /// </summary>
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

    /// <summary>Records that all chunks are durable.</summary>
    /// <param name="bytes">The total number of bytes written.</param>
    public PreparedSnapshot? Written(long id, long bytes)
    {
        if (_writing?.Snapshot is not { } snapshot || id != _writingId)
            return null;
        _writing = null;
        _lastBytes = bytes;
        return new PreparedSnapshot(
            snapshot, new SnapshotPointer(epoch, id, snapshot.Index, snapshot.Term, SnapshotPointer.ChunksOf(bytes), bytes));
    }

    /// <summary>
    /// Abandons a failed write. A local snapshot becomes due again later, and an installation is restarted.
    /// </summary>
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
