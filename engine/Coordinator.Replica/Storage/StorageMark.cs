using System.ComponentModel;

namespace Coordinator.Replica.Storage;

/// <summary>
/// A position that a peer's storage is known to have reached. Storage that is later found to be behind this position
/// was rolled back.
/// </summary>
/// <param name="Epoch">The epoch of the peer's latest activation, or 0 if none is known.</param>
/// <param name="WriteSeq">
/// The sequence number of the last write that stored a term, vote, entries or snapshot. Writes of only the commit index
/// or other peers' positions do not count, because losing them is harmless.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct StorageMark(Guid StorageId, long Epoch, long WriteSeq)
{
    /// <summary>
    /// Returns whether this storage position is at or after <paramref name="then"/> in both epoch and write sequence
    /// number. Without a rollback, this is true for every earlier position, because an activation starts with all
    /// writes of its predecessors.
    /// </summary>
    public bool Covers(StorageMark then) => Epoch >= then.Epoch && WriteSeq >= then.WriteSeq;
}
