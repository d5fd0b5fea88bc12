using System.ComponentModel;
using Coordinator.Raft;

namespace Coordinator.Replica.Storage;

/// <summary>One atomic, fenced write of a peer's hard state, log tail, snapshot pointer and compaction.</summary>
/// <remarks>
/// It succeeds only if the row has this <see cref="Epoch"/> and <c>write_seq = WriteSeq - 1</c>. The term and commit
/// index must not decrease, and the vote must not change within a term (rule 3).
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record PeerWrite
{
    public required PeerKey Key { get; init; }

    /// <summary>The epoch of the writing activation.</summary>
    public required long Epoch { get; init; }

    /// <summary>The sequence number of this write. The row must have the previous number.</summary>
    public required long WriteSeq { get; init; }

    /// <summary>The complete hard state. Its commit index is at most the last stored index after this write.</summary>
    public required HardState HardState { get; init; }

    /// <summary>
    /// The consecutive entries to append, if any. All stored entries at or after the first one's index are removed
    /// first. That index is above the stored commit index.
    /// </summary>
    public IReadOnlyList<Entry> Entries { get; init; } = [];

    /// <summary>Switches the peer to a snapshot whose chunks have been written under (epoch, snapshot id).</summary>
    public SnapshotPointer? Snapshot { get; init; }

    /// <summary>
    /// Whether the whole stored log is removed before <see cref="Entries"/> are appended. Used when
    /// <see cref="Snapshot"/> comes from a leader.
    /// </summary>
    public bool ReplaceLog { get; init; }

    /// <summary>
    /// The new record of the other peers' storage progress, or <see langword="null"/> to keep the stored record.
    /// </summary>
    public IReadOnlyList<PeerSighting>? Sightings { get; init; }

    /// <summary>
    /// The index up to and including which stored entries are removed, or 0 for none. It is at most the snapshot's
    /// index.
    /// </summary>
    public long CompactThrough { get; init; }
}

/// <summary>Identifies a stored snapshot. A single fenced write switches to it.</summary>
/// <param name="Epoch">The epoch of the activation that wrote the chunks.</param>
/// <param name="Id">A sequence number within the activation.</param>
/// <param name="Chunks">The number of chunks.</param>
/// <param name="Bytes">The length of the data.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public sealed record SnapshotPointer(long Epoch, long Id, long Index, Term Term, int Chunks, long Bytes)
{
    /// <summary>The size of every chunk except the last (rule 8).</summary>
    public const int ChunkBytes = 1024 * 1024;

    /// <summary>Returns the number of chunks needed for <paramref name="bytes"/> bytes.</summary>
    public static int ChunksOf(long bytes) => checked((int)((bytes + ChunkBytes - 1) / ChunkBytes));
}
