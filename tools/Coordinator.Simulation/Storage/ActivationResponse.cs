using Coordinator.Replica.Storage;

namespace Coordinator.Simulation.Storage;

/// <summary>
/// The result of an activation or reactivation (safety rules 2 and 4). The set of cases is closed and matches the real
/// storage.
/// </summary>
internal abstract record ActivationResponse
{
    private ActivationResponse()
    {
    }

    internal sealed record Activated(LoadedPeer Peer) : ActivationResponse;

    internal sealed record Missing : ActivationResponse;

    internal sealed record Superseded(long Epoch) : ActivationResponse;

    internal sealed record RolledBack(string Detail) : ActivationResponse;

    internal sealed record Unavailable : ActivationResponse;
}
