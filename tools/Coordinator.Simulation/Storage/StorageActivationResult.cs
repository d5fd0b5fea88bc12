using Coordinator.Replica.Storage;

namespace Coordinator.Simulation.Storage;

/// <summary>
/// The result of an activation or reactivation (safety rules 2 and 4). The set of cases is closed and matches the real
/// storage.
/// </summary>
internal abstract record StorageActivationResult
{
    private StorageActivationResult()
    {
    }

    internal sealed record Activated(LoadedPeer Peer) : StorageActivationResult;

    internal sealed record Missing : StorageActivationResult;

    internal sealed record Superseded(long Epoch) : StorageActivationResult;

    internal sealed record RolledBack(string Detail) : StorageActivationResult;

    internal sealed record Unavailable : StorageActivationResult;
}
