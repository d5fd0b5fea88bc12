using Coordinator.Client;
using Medallion.Threading;

namespace Coordinator.DistributedLock;

internal sealed class SynchronizationHandle(HoldingHandle holding) : IDistributedSynchronizationHandle, IGrantHandleOwner
{
    private readonly OwnedGrantHandle<HoldingHandle> _owned = new(holding);

    public HoldingHandle Holding => _owned.Holding;

    public CancellationToken HandleLostToken => _owned.Holding.LostToken;

    public void Dispose() => _owned.Dispose();

    public ValueTask DisposeAsync() => _owned.DisposeAsync();
}
