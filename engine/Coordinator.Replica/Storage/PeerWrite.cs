using Coordinator.Raft;

namespace Coordinator.Replica.Storage;

/// <summary>
/// One atomic write to a peer's storage. It can update the hard state, append entries, switch to a new snapshot and
/// compact the log.
/// </summary>
/// <remarks>
/// The write is fenced, which means that it succeeds only if the peer's row has this <see cref="Epoch"/> and
/// <c>write_seq = WriteSeq - 1</c>. The term and commit index must not decrease, and the vote must not change within a
/// term (safety rule 3).
/// </remarks>
internal sealed record PeerWrite
{
    public required PeerKey Key { get; init; }

    /// <summary>The epoch of the writing activation.</summary>
    public required long Epoch { get; init; }

    /// <summary>The sequence number of this write. The row must have the previous number.</summary>
    public required long WriteSeq { get; init; }

    /// <summary>The complete hard state. Its commit index is at most the last stored index after this write.</summary>
    public required HardState HardState { get; init; }

    /// <summary>
    /// The consecutive entries to append, if any. Before they are appended, all stored entries from the first new index
    /// onward are removed. The first new index is above the stored commit index.
    /// </summary>
    public IReadOnlyList<Entry> Entries { get; init; } = [];

    /// <summary>
    /// The snapshot that becomes the peer's current snapshot, or <see langword="null"/> to keep the existing one. Its
    /// chunks must already be stored.
    /// </summary>
    public SnapshotPointer? Snapshot { get; init; }

    /// <summary>
    /// Whether the whole stored log is removed before <see cref="Entries"/> are appended. Used when
    /// <see cref="Snapshot"/> comes from a leader.
    /// </summary>
    public bool ReplaceLog { get; init; }

    /// <summary>
    /// The latest storage positions seen from the other peers, or <see langword="null"/> to keep the stored values.
    /// </summary>
    public IReadOnlyList<PeerSighting>? Sightings { get; init; }

    /// <summary>
    /// The index up to and including which stored entries are removed, or 0 for none. It is at most the snapshot's
    /// index.
    /// </summary>
    public long CompactThrough { get; init; }

    /// <summary>The approximate size of the entries that <see cref="CompactThrough"/> removes.</summary>
    internal long CompactedBytes { get; init; }
}

/// <summary>
/// Identifies a stored snapshot. The snapshot takes effect when a <see cref="PeerWrite"/> stores this pointer in the
/// peer's row.
/// </summary>
/// <param name="Epoch">The epoch of the activation that wrote the chunks.</param>
/// <param name="Id">A sequence number within the activation.</param>
/// <param name="Chunks">The number of chunks.</param>
/// <param name="Bytes">The length of the data.</param>
internal sealed record SnapshotPointer(long Epoch, long Id, long Index, Term Term, int Chunks, long Bytes)
{
    /// <summary>The size of every chunk except the last, before compression (safety rule 8).</summary>
    public const int ChunkBytes = 1024 * 1024;

    /// <summary>Returns the number of chunks needed for <paramref name="bytes"/> bytes.</summary>
    public static int ChunksOf(long bytes) => checked((int)((bytes + ChunkBytes - 1) / ChunkBytes));
}
