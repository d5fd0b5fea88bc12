namespace Coordinator.Replica;

/// <summary>
/// How long a leader's storage has answered nothing that was begun. The others commit without its own write, so it could go
/// on for long; but it can confirm no read, and what it has not stored only grows. Invariant: one that cannot store holds
/// nobody for longer than twice the budget.
/// </summary>
internal sealed class StorageStall(ReplicaContext replica, EpochChecks epochs)
{
    private readonly long _budgetUs = replica.Options.StorageBudgetElections * replica.Options.ElectionTimeoutUs;
    private long _writeBegunUs;
    private long _transferredUs;

    public void WriteBegins() => _writeBegunUs = replica.NowUs;

    /// <summary>Of a write, or of a read of the epoch: a log that cannot be flushed stops the one and not the other.</summary>
    public long LastsUs() =>
        Math.Max(replica.Writes.InFlight is null ? 0 : replica.NowUs - _writeBegunUs, replica.NowUs - epochs.ConfirmedUs);

    /// <summary>Once a tick of a leader: whether it is time to let another one lead. After a pause of its own the storage has a tick to answer.</summary>
    public bool TryTransfer(long sinceLastTickUs)
    {
        bool isPaused = sinceLastTickUs > 2 * replica.Options.TickUs;
        if (isPaused || !HasUsed(1) || replica.NowUs - _transferredUs < _budgetUs)
            return false;
        _transferredUs = replica.NowUs;
        return true;
    }

    /// <summary>Nobody took the leadership over in time: without a word from this leader the others elect by themselves.</summary>
    public bool IsHopeless() => HasUsed(2);

    private bool HasUsed(int budgets) => _budgetUs > 0 && LastsUs() >= budgets * _budgetUs;
}
