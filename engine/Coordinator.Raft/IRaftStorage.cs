namespace Coordinator.Raft;

/// <summary>
/// Gives Raft read access to a peer's persisted log and snapshot. Reads are synchronous and stay within [FirstIndex -
/// 1, LastIndex], so an in-memory copy of the durable log is sufficient.
/// </summary>
public interface IRaftStorage
{
    /// <summary>The index of the first available entry, or LastIndex + 1 if there are no entries.</summary>
    long FirstIndex { get; }

    /// <summary>The index of the last entry, or of the last compacted entry if there are no entries.</summary>
    long LastIndex { get; }

    /// <summary>Returns the hard state and the membership as of <see cref="RaftOptions.Applied"/>.</summary>
    (HardState HardState, ConfState ConfState) InitialState();

    /// <summary>
    /// Returns the entries from <paramref name="lo"/> up to but excluding <paramref name="hi"/>. The result is limited
    /// to an encoded size of <paramref name="maxBytes"/>, but contains at least one entry.
    /// </summary>
    EntrySlice Entries(long lo, long hi, long maxBytes);

    /// <summary>
    /// Returns the term at an index, or <see langword="null"/> if the index is outside [FirstIndex - 1, LastIndex].
    /// </summary>
    Term? TermAt(long index);

    /// <summary>
    /// Returns the latest snapshot to send to a follower. Returns <see langword="null"/> if no snapshot is available
    /// yet, in which case Raft tries again later.
    /// </summary>
    /// <remarks>
    /// A snapshot is sent only to peers that the snapshot lists as members. If the log has been compacted, the
    /// application must therefore take a new snapshot after a peer is added.
    /// </remarks>
    Snapshot? Snapshot();
}
