namespace Coordinator.Simulation.Engine;

/// <summary>The exception that ends a run when an invariant is violated.</summary>
internal sealed class InvariantViolationException(string invariant, string message, Exception? inner = null)
    : Exception($"{invariant}: {message}", inner)
{
    public string Invariant { get; } = invariant;

    /// <summary>The virtual time of the violation, which the run sets.</summary>
    public long AtUs { get; set; }
}
