namespace Coordinator.Replica;

/// <summary>Measures how long a leader's storage has not responded.</summary>
/// <remarks>
/// The other peers can commit without the leader's write, so a stall could last indefinitely. However, the leader
/// cannot confirm reads, and its unwritten data keeps growing. A stalled leader therefore blocks the group for at most
/// twice the budget.
/// </remarks>
internal sealed class StorageStall(ReplicaContext replica, EpochChecks epochs)
{
    private readonly long _budgetUs = replica.Options.StorageBudgetElections * replica.Options.ElectionTimeoutUs;
    private long _writeBegunUs;
    private long _transferredUs;

    public void WriteBegins() => _writeBegunUs = replica.NowUs;

    /// <summary>
    /// Returns the longer of the pending write's age and the time since the last epoch confirmation. A write-ahead log
    /// that cannot be flushed stalls writes but not reads.
    /// </summary>
    public long LastsUs() =>
        Math.Max(replica.Writes.InFlight is null ? 0 : replica.NowUs - _writeBegunUs, replica.NowUs - epochs.ConfirmedUs);

    /// <summary>
    /// Returns whether the leader should transfer leadership now. Called once per tick. After a process pause, the
    /// storage gets one more tick to respond.
    /// </summary>
    public bool TryTransfer(long sinceLastTickUs)
    {
        bool isPaused = sinceLastTickUs > 2 * replica.Options.TickUs;
        if (isPaused || !HasUsed(1) || replica.NowUs - _transferredUs < _budgetUs)
            return false;
        _transferredUs = replica.NowUs;
        return true;
    }

    /// <summary>
    /// Returns whether the transfer failed to complete in time. The leader then stops its heartbeats, so that the other
    /// peers elect a new leader.
    /// </summary>
    public bool IsHopeless() => HasUsed(2);

    private bool HasUsed(int budgets) => _budgetUs > 0 && LastsUs() >= budgets * _budgetUs;
}
