using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// Tracks what the durability marker has recorded about this peer's storage (rule 4) and what remains to be written. At
/// most one write is in flight, and a rollback verdict stays pending until a write includes it.
/// </summary>
internal sealed class WitnessRecord
{
    private long _sentUs;
    private string? _verdict;

    /// <summary>The mark that is persisted in the durability marker.</summary>
    public StorageMark Recorded { get; private set; }

    public bool IsOnWay { get; private set; }

    public bool HasVerdict => _verdict is not null;

    public void Load(StorageMark recorded) => Recorded = recorded;

    public void Arrived(StorageMark mark)
    {
        IsOnWay = false;
        Recorded = mark;
    }

    /// <summary>Records the verdict that the storage was rolled back.</summary>
    public void Judge(string why) => _verdict = why;

    /// <summary>
    /// Returns whether the marker needs an update. A new activation is recorded immediately, and its promises are
    /// recorded at most once per interval.
    /// </summary>
    public bool IsDue(StorageMark mark, long intervalUs, long nowUs) => mark.Epoch != Recorded.Epoch
        || (mark.WriteSeq != Recorded.WriteSeq && nowUs - _sentUs >= intervalUs);

    /// <summary>Starts a marker update.</summary>
    /// <returns>The record to write, or <see langword="null"/> if another write is still in flight.</returns>
    public StorageWitness? TrySend(StorageMark mark, DatabaseMoment moment, long nowUs)
    {
        if (IsOnWay)
            return null;
        IsOnWay = true;
        _sentUs = nowUs;
        var witness = new StorageWitness(mark, moment, _verdict);
        _verdict = null;
        return witness;
    }
}
