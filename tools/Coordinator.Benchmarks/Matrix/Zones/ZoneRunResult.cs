using Coordinator.Simulation.Zones;

namespace Coordinator.Benchmarks.Matrix.Zones;

/// <summary>The report of one run.</summary>
internal sealed class ZoneRunResult(string name)
{
    private const int MaxLostGrants = 12;

    /// <summary>The violations of guarantees that no exception covers.</summary>
    public List<CallerHistoryViolation> Violations { get; } = [];

    /// <summary>The number of violations that each named exception covers.</summary>
    public Dictionary<string, int> Exceptions { get; } = [];

    /// <summary>The timeouts and unrequested exits.</summary>
    public List<string> Failures { get; } = [];

    /// <summary>The grants that were lost although the failover lost no writes and left time to renew them.</summary>
    public List<string> LostGrants { get; } = [];

    public List<string> Notes { get; } = [];

    public override string ToString() => string.Join("\n    ",
    [
        $"{name}: {Verdict()}",
        .. Notes,
        .. Exceptions.Select(exception => $"The exception '{exception.Key}' applied {exception.Value} times."),
        .. Violations.GroupBy(violation => violation.Invariant)
            .Select(same => $"{same.Count()} violations of '{same.Key}', such as: {same.First().Description}"),
        .. Failures,
        .. LostGrants.Take(MaxLostGrants),
    ]);

    private string Verdict() => this switch
    {
        { Violations.Count: > 0 } => $"UNSAFE, {Violations.Count} violations",
        { Failures.Count: > 0 } => "FAILED",
        { LostGrants.Count: > 0 } => $"FAILED, {LostGrants.Count} lost grants",
        _ => "passed",
    };
}
