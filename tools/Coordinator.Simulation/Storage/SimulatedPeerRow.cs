using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Simulation.Storage;

/// <summary>
/// The stored data of one peer, together with simulated database state for the peer's row, such as the row lock.
/// </summary>
internal sealed class SimulatedPeerRow : InMemoryPeerStorage
{
    /// <summary>
    /// Gets or sets the unique ID of the activation attempt that last updated the row. A peer that received no response
    /// uses this ID to distinguish its own successful attempt from a takeover by another activation.
    /// </summary>
    public long ActivationMark { get; set; }

    /// <summary>Gets or sets the time until which a transaction holds the row lock.</summary>
    public long LockedUntilUs { get; set; }

    /// <summary>
    /// Gets or sets a value indicating whether a page of the data is unreadable. Writes still succeed, and the next
    /// load detects the damage.
    /// </summary>
    public bool IsDamaged { get; set; }

    /// <summary>
    /// Returns the term of a stored entry or of the snapshot, or <see langword="null"/> if the index is not stored.
    /// </summary>
    public Term? TermAt(long index)
    {
        if (Log.Count > 0 && index >= Log[0].Index && index <= Log[^1].Index)
            return Log[(int)(index - Log[0].Index)].Term;
        return index == Pointer.Index ? Pointer.Term : null;
    }

    public SimulatedPeerRow Copy()
    {
        var copy = new SimulatedPeerRow
        {
            Key = Key,
            StorageId = StorageId,
            Epoch = Epoch,
            ActivationMark = ActivationMark,
            WriteSeq = WriteSeq,
            HardState = HardState,
            Pointer = Pointer,
            Log = [.. Log],
            ObservedPositions = ObservedPositions,
            IsDamaged = IsDamaged,
        };
        foreach ((var key, ReadOnlyMemory<byte> data) in Chunks)
            copy.Chunks.Add(key, data);
        return copy;
    }
}
