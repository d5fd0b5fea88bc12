namespace Coordinator.Replica.Storage;

/// <summary>
/// A position that a peer's storage is known to have reached. If the storage is later behind this position, it was
/// rolled back.
/// </summary>
/// <param name="Epoch">The epoch of the peer's latest activation, or 0 if none is known.</param>
/// <param name="WriteSeq">
/// The sequence number of the last write that stored a term, vote, entries or snapshot. A write does not count if it
/// stores only the commit index or other peers' positions, because losing such a write is harmless.
/// </param>
internal readonly record struct StorageMark(Guid StorageId, long Epoch, long WriteSeq)
{
    /// <summary>
    /// Returns whether this storage position is at or after the position <paramref name="then"/>, in both epoch and
    /// write sequence number. Unless the storage was rolled back, the result is true for every earlier position,
    /// because each activation starts with all writes of the previous activations.
    /// </summary>
    public bool Covers(StorageMark then) => Epoch >= then.Epoch && WriteSeq >= then.WriteSeq;

    /// <summary>Returns the lowest position that covers both positions, with the storage ID of the first.</summary>
    public static StorageMark Max(StorageMark first, StorageMark second) =>
        new(first.StorageId, Math.Max(first.Epoch, second.Epoch), Math.Max(first.WriteSeq, second.WriteSeq));
}
