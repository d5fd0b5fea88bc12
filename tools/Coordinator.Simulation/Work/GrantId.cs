using Coordinator.Contracts;
using Coordinator.Simulation.Invariants;

namespace Coordinator.Simulation.Work;

/// <summary>Identifies the grant of one resource in the log.</summary>
/// <param name="RequestId">The request for a semaphore's permits, which can share a token, or 0.</param>
internal readonly record struct GrantId(HoldingKind Kind, string Name, long SessionId, long Token, long RequestId)
{
    public static GrantId Of(AcquireRequestModel held) =>
        new(held.View.Kind, held.View.Name, held.SessionId, held.Token, held.View.Kind == HoldingKind.Semaphore ? held.RequestId : 0);
}
