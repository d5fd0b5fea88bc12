namespace Coordinator.Simulation.Storage;

/// <summary>The bugs that can be planted in the storage model to prove that the invariants detect them.</summary>
internal sealed record StoragePlants
{
    public static readonly StoragePlants None = new();

    /// <summary>Creates an instance that enables a single bug.</summary>
    /// <param name="name">The name of the bug's property.</param>
    public static StoragePlants Only(string name)
    {
        var plants = new StoragePlants();
        typeof(StoragePlants).GetProperty(name)!.SetValue(plants, true);
        return plants;
    }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that a write checks the epoch without locking the row (violates
    /// safety rule 3).
    /// </summary>
    public bool FenceWithoutRowLock { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that a write checks the epoch but not the write sequence number
    /// (violates safety rule 3).
    /// </summary>
    public bool FenceWithoutWriteSeq { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that entries are inserted even if the update matched no row, as
    /// with a pipelined UPDATE, INSERT and COMMIT (violates safety rule 3).
    /// </summary>
    public bool InsertsWithoutUpdate { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that a reactivation only reads the peer's row instead of
    /// raising its epoch (violates safety rule 4).
    /// </summary>
    public bool ReactivationOnlyLooks { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that a reactivation skips the check for a rolled-back database
    /// (violates safety rule 4).
    /// </summary>
    public bool ReactivationIgnoresRollback { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that an activation recreates a peer's missing row (violates
    /// safety rule 1).
    /// </summary>
    public bool ActivationInserts { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that a peer loses its vote when it restarts (violates Raft
    /// §5.2).
    /// </summary>
    public bool ForgetsVote { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that a write is acknowledged before it commits (violates safety
    /// rule 5).
    /// </summary>
    public bool AcknowledgesEarly { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that a write with an unknown outcome is reported as committed.
    /// PostgreSQL does this when the wait for a synchronous standby is canceled (see safety rule 7).
    /// </summary>
    public bool UnknownIsCommitted { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that conflicting log entries are kept if the new entries do not
    /// overwrite them (violates safety rule 8).
    /// </summary>
    public bool KeepsConflictingTail { get; init; }
}
