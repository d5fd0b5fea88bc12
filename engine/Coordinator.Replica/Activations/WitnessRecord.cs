using Coordinator.Replica.Storage;

namespace Coordinator.Replica;

/// <summary>
/// What the file beside the silo knows of this peer's storage (rule 4), and what it has yet to be told. Invariant: one record
/// is on its way at a time, and a verdict stays due until one has taken it along.
/// </summary>
internal sealed class WitnessRecord
{
    private long _sentUs;
    private string? _verdict;

    /// <summary>What is on disk there.</summary>
    public StorageMark Recorded { get; private set; }

    public bool IsOnWay { get; private set; }

    public bool HasVerdict => _verdict is not null;

    public void Load(StorageMark recorded) => Recorded = recorded;

    public void Arrived(StorageMark mark)
    {
        IsOnWay = false;
        Recorded = mark;
    }

    /// <summary>The storage is older than it once was.</summary>
    public void Judge(string why) => _verdict = why;

    /// <summary>Each activation is recorded at once, promises within one at most so often.</summary>
    public bool IsDue(StorageMark mark, long intervalUs, long nowUs) => mark.Epoch != Recorded.Epoch
        || (mark.WriteSeq != Recorded.WriteSeq && nowUs - _sentUs >= intervalUs);

    /// <returns>Null: another one is still on its way.</returns>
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
