namespace Coordinator.Simulation.Linearizability;

/// <summary>
/// The result of checking a history, per key and ordered by each key's first operation. A history is linearizable if
/// and only if every key is.
/// </summary>
internal sealed record LinearizabilityResult(IReadOnlyList<KeyLinearizabilityResult> Partitions)
{
    private const int MaxLines = 40;

    public LinearizabilityVerdict Verdict =>
        Partitions.Any(p => p.Verdict == LinearizabilityVerdict.NotLinearizable) ? LinearizabilityVerdict.NotLinearizable
        : Partitions.Any(p => p.Verdict == LinearizabilityVerdict.Undecided) ? LinearizabilityVerdict.Undecided
        : LinearizabilityVerdict.Linearizable;

    /// <summary>The keys that were not shown to be linearizable, with proven failures first.</summary>
    public IEnumerable<KeyLinearizabilityResult> Failing => Partitions
        .Where(p => p.Verdict != LinearizabilityVerdict.Linearizable).OrderBy(p => p.Verdict == LinearizabilityVerdict.Undecided);

    public long Steps => Partitions.Sum(p => p.Steps);

    public string Report(int maxLines) => Failing.Any()
        ? string.Join("\n\n", Failing.Select(p => p.Report(maxLines)))
        : $"Linearizable: {Partitions.Count} keys, {Partitions.Sum(p => (long)p.Operations)} operations, {Steps} steps";

    public override string ToString() => Report(MaxLines);
}
