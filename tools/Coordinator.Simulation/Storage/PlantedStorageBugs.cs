namespace Coordinator.Simulation.Storage;

/// <summary>
/// The bugs that can be deliberately injected into the storage model to prove that the invariant checks detect them.
/// </summary>
internal sealed record PlantedStorageBugs
{
    public static readonly PlantedStorageBugs None = new();

    /// <summary>Creates an instance that enables a single bug.</summary>
    /// <param name="name">The name of the bug's property.</param>
    public static PlantedStorageBugs Only(string name)
    {
        var plants = new PlantedStorageBugs();
        typeof(PlantedStorageBugs).GetProperty(name)!.SetValue(plants, true);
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
    /// Gets a value indicating whether to inject a bug that inserts log entries even if the UPDATE matched no row
    /// (violates safety rule 3). Pipelining the UPDATE, INSERT and COMMIT statements would have this effect.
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
    /// Gets a value indicating whether to inject a bug that reports a write with an unknown outcome as committed.
    /// PostgreSQL reports a commit in this way when the wait for a synchronous standby is canceled (see safety rule 7).
    /// </summary>
    public bool UnknownIsCommitted { get; init; }

    /// <summary>
    /// Gets a value indicating whether to plant the bug that conflicting log entries are kept if the new entries do not
    /// overwrite them (violates safety rule 8).
    /// </summary>
    public bool KeepsConflictingTail { get; init; }
}
