namespace Coordinator.Simulation.Storage;

/// <summary>
/// The current fault probabilities and delays of a database. If all probabilities are zero, the database is healthy.
/// </summary>
internal sealed record StorageFaultProfile
{
    public static readonly StorageFaultProfile None = new();

    public double SlowChance { get; init; }

    public long SlowMaxUs { get; init; } = 2_000_000;

    /// <summary>Gets the probability that the server rejects a write, in which case nothing was written.</summary>
    public double FailedChance { get; init; }

    public double UnknownNotExecutedChance { get; init; }

    public double UnknownExecutedChance { get; init; }

    /// <summary>
    /// Gets the probability that a write is reported as having an unknown outcome and then executes later.
    /// </summary>
    public double UnknownLateChance { get; init; }

    public long LateMinUs { get; init; } = 1;

    public long LateMaxUs { get; init; } = 3_000_000;

    /// <summary>Gets the minimum time that a write holds its row lock.</summary>
    public long CommitMinUs { get; init; } = 100;

    public long CommitMaxUs { get; init; } = 600;

    /// <summary>
    /// Gets the probability of losing a write that replaces conflicting entries at the end of the log. The lost write
    /// does not execute, and its outcome is reported as unknown after a delay.
    /// </summary>
    public double TailReplacementLostChance { get; init; }

    /// <summary>Gets the probability that the response to an activation, epoch read or chunk write is lost.</summary>
    public double ResponseLostChance { get; init; }

    /// <summary>Gets the probability that the database executed a request, given that the response was lost.</summary>
    public double LostExecutedChance { get; init; } = 0.5;
}
