namespace Coordinator.Simulation.Zones;

/// <summary>Two observations that contradict a guarantee.</summary>
/// <param name="EarlierFromUs">The start of the interval in which the database confirmed the earlier one.</param>
/// <param name="EarlierToUs">The end of that interval, which includes the renewals of a grant.</param>
public sealed record CallerHistoryViolation(string Invariant, string Description, long EarlierFromUs, long EarlierToUs)
{
    public const string NoOverlap = "no grant has two holders";
    public const string NoRepeatedRun = "no run starts twice";
    public const string TokensIncrease = "tokens and lease IDs increase";
    public const string RevisionsIncrease = "revisions increase";

    /// <summary>The grant whose holder was still active, if the violation is an overlap.</summary>
    public ObservedGrant? FormerGrant { get; init; }
}
