namespace Coordinator.Simulation.Invariants;

/// <summary>What somebody has set out to release, and by which revisions the log has made something of it.</summary>
/// <param name="First">The label of those who are to have it before all others; null: there are none.</param>
/// <param name="Changes">A value that is null deletes its key.</param>
internal sealed record IntendedRelease(string Id, string Prefix, string? First, IReadOnlyList<(string Key, string? Value)> Changes)
{
    /// <summary>It was put out for its label; null: not so far.</summary>
    public long? OutAt { get; set; }

    /// <summary>It was published, dropped or overwritten; null: not so far.</summary>
    public long? EndedAt { get; set; }

    public bool WasPublished { get; set; }
}
