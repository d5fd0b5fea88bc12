using Coordinator.Replica.Storage;

namespace Coordinator.Simulation.Storage;

/// <summary>
/// The result of an activation or reactivation (safety rules 2 and 4). The set of cases is closed and matches the real
/// storage.
/// </summary>
internal abstract record ActivationAnswer
{
    private ActivationAnswer()
    {
    }

    internal sealed record Activated(LoadedPeer Peer) : ActivationAnswer;

    internal sealed record Missing : ActivationAnswer;

    internal sealed record Superseded(long Epoch) : ActivationAnswer;

    internal sealed record WentBack(string Detail) : ActivationAnswer;

    internal sealed record Unavailable : ActivationAnswer;
}
