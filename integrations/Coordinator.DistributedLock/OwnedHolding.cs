using Coordinator.Client;

namespace Coordinator.DistributedLock;

/// <summary>A handle that exposes its underlying Coordinator handle.</summary>
internal interface IOwner
{
    HoldingHandle Holding { get; }
}

/// <summary>
/// Owns the Coordinator handle behind a DistributedLock handle until it is disposed. As DistributedLock guarantees, the
/// client releases an abandoned handle, but only when no code references the Coordinator handle either.
/// </summary>
internal sealed class OwnedHolding<THolding>(THolding holding) : IAsyncDisposable, IDisposable
    where THolding : HoldingHandle
{
    private THolding? _holding = holding;

    public THolding Holding =>
        Volatile.Read(ref _holding) ?? throw new ObjectDisposedException("The handle", "The lock has already been released.");

    public void Dispose() => Take()?.Dispose();

    public ValueTask DisposeAsync() => Take()?.DisposeAsync() ?? ValueTask.CompletedTask;

    private THolding? Take() => Interlocked.Exchange(ref _holding, null);
}
