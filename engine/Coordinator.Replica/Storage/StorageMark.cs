using System.ComponentModel;

namespace Coordinator.Replica.Storage;

/// <summary>
/// The confirmed progress of a peer's storage. It consists of the latest activation and the last write that contained a
/// promise (a term, vote, entries or snapshot). Storage that is behind one of its marks was rolled back.
/// </summary>
/// <param name="Epoch">The latest epoch, or 0 if none is known.</param>
/// <param name="WriteSeq">
/// The sequence number of the last promised write. Writes of only a commit index or marks do not count, because losing
/// them is harmless.
/// </param>
[EditorBrowsable(EditorBrowsableState.Never)]
public readonly record struct StorageMark(Guid StorageId, long Epoch, long WriteSeq)
{
    /// <summary>
    /// Returns whether storage at this mark contains everything that it had at <paramref name="then"/>. Without a
    /// rollback, a later mark always covers an earlier one, because an activation starts with all writes of its
    /// predecessors.
    /// </summary>
    public bool Covers(StorageMark then) => Epoch >= then.Epoch && WriteSeq >= then.WriteSeq;
}
