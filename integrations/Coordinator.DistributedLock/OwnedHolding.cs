using Coordinator.Client;

namespace Coordinator.DistributedLock;

/// <summary>A handle that exposes its underlying Coordinator handle.</summary>
internal interface IOwner
{
    HoldingHandle Holding { get; }
}

/// <summary>
/// Owns the Coordinator handle behind a DistributedLock handle until it is disposed. DistributedLock guarantees that an
/// abandoned handle is released when it is garbage-collected. Here, that happens only after the application has also
/// dropped all references to the Coordinator handle.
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
