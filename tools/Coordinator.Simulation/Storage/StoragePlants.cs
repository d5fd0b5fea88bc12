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
    /// Gets a value indicating whether the epoch is checked by a plain EXISTS before the row is locked (rule 3).
    /// </summary>
    public bool FenceWithoutRowLock { get; init; }

    /// <summary>
    /// Gets a value indicating whether the fence checks the epoch but not the write sequence number (rule 3).
    /// </summary>
    public bool FenceWithoutWriteSeq { get; init; }

    /// <summary>
    /// Gets a value indicating whether entries are inserted even if the update matched no row, as with a pipelined
    /// UPDATE, INSERT and COMMIT (rule 3).
    /// </summary>
    public bool InsertsWithoutUpdate { get; init; }

    /// <summary>
    /// Gets a value indicating whether reactivation only reads the row instead of taking it over (rule 4).
    /// </summary>
    public bool ReactivationOnlyLooks { get; init; }

    /// <summary>
    /// Gets a value indicating whether reactivation skips the check for a rolled-back database (rule 4).
    /// </summary>
    public bool ReactivationIgnoresRollback { get; init; }

    /// <summary>Gets a value indicating whether activation inserts a missing row (rule 1).</summary>
    public bool ActivationInserts { get; init; }

    /// <summary>Gets a value indicating whether a restart loses the vote (Raft §5.2).</summary>
    public bool ForgetsVote { get; init; }

    /// <summary>Gets a value indicating whether a write is acknowledged before it commits (rule 5).</summary>
    public bool AcknowledgesEarly { get; init; }

    /// <summary>
    /// Gets a value indicating whether a write with an unknown outcome is reported as committed (rule 7: a canceled
    /// wait reports success).
    /// </summary>
    public bool UnknownIsCommitted { get; init; }

    /// <summary>
    /// Gets a value indicating whether the part of a conflicting log tail that new entries do not overwrite is retained
    /// (rule 8).
    /// </summary>
    public bool KeepsConflictingTail { get; init; }
}
