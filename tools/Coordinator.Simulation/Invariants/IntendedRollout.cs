namespace Coordinator.Simulation.Invariants;

/// <summary>
/// A settings rollout that a simulated client intends to perform, and the revisions at which its steps took effect.
/// </summary>
/// <param name="First">
/// The label of the instances that receive the rollout first, or <see langword="null"/> if it goes to all instances at
/// once.
/// </param>
/// <param name="Changes">The new values by key. A <see langword="null"/> value deletes its key.</param>
internal sealed record IntendedRollout(string Id, string Prefix, string? First, IReadOnlyList<(string Key, string? Value)> Changes)
{
    /// <summary>
    /// The revision at which the rollout started on the instances that have its target label, or <see langword="null"/>
    /// if the rollout has not started.
    /// </summary>
    public long? OutAt { get; set; }

    /// <summary>
    /// The revision at which the rollout was published, dropped or overwritten, or <see langword="null"/> if it has not
    /// ended.
    /// </summary>
    public long? EndedAt { get; set; }

    public bool WasPublished { get; set; }
}
