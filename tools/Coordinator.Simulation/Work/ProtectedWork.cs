using Coordinator.Contracts;

namespace Coordinator.Simulation.Work;

/// <summary>The work that a caller performs on one resource, from the grant until it disposes the handle.</summary>
internal sealed class ProtectedWork(string holder, HoldingKind kind, string name, long token)
{
    public (HoldingKind Kind, string Name) Resource { get; } = (kind, name);

    public long Token { get; } = token;

    public bool IsShared { get; init; }

    public int Permits { get; init; } = 1;

    public int Limit { get; init; } = 1;

    /// <summary>
    /// Returns why the grant was allowed to end under this work, or null if it was not. The function must rely on the
    /// injected faults, the caller's own actions and the log, and never on a reason that the client reports.
    /// </summary>
    public Func<PermittedOverlap?> FindException { get; init; } = () => null;

    public override string ToString() => $"{holder} (token {Token})";
}
