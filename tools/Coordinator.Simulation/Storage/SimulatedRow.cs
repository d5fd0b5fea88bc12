using Coordinator.Raft;
using Coordinator.Replica.Storage;

namespace Coordinator.Simulation.Storage;

/// <summary>What one peer has in a database, with what the database knows of it besides.</summary>
internal sealed class SimulatedRow : MemoryRow
{
    /// <summary>The try that took the row last: how a lost answer to one's own try is told from a take-over.</summary>
    public long ActivationMark { get; set; }

    /// <summary>A transaction holds the row's lock until then.</summary>
    public long LockedUntilUs { get; set; }

    /// <summary>A page of it can't be read: writes go on, and whoever loads it finds out.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>The term of a stored entry, or of the snapshot; null: not stored.</summary>
    public Term? TermAt(long index)
    {
        if (Log.Count > 0 && index >= Log[0].Index && index <= Log[^1].Index)
            return Log[(int)(index - Log[0].Index)].Term;
        return index == Pointer.Index ? Pointer.Term : null;
    }

    public SimulatedRow Copy()
    {
        var copy = new SimulatedRow
        {
            Key = Key,
            StorageId = StorageId,
            Epoch = Epoch,
            ActivationMark = ActivationMark,
            WriteSeq = WriteSeq,
            HardState = HardState,
            Pointer = Pointer,
            Log = [.. Log],
            Sightings = Sightings,
            IsDamaged = IsDamaged,
        };
        foreach ((var key, ReadOnlyMemory<byte> data) in Chunks)
            copy.Chunks.Add(key, data);
        return copy;
    }
}
