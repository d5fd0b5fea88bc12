using System.Net;
using Coordinator.Client;
using Coordinator.DistributedLock;

namespace Coordinator.Tests.Guarantees.Callers;

/// <summary>Takes locks through the interfaces of DistributedLock.</summary>
internal sealed class DistributedLockCaller : ClientCaller
{
    private readonly CoordinatorDistributedSynchronizationProvider _provider;

    public DistributedLockCaller(IPEndPoint server, TimeSpan ttl)
        : base(server, ttl) => _provider = new(Client);

    public override async Task<CallerGrant?> TryAcquireAsync(string name, TimeSpan wait, CancellationToken cancellationToken = default) =>
        await _provider.CreateLock(name).TryAcquireAsync(wait, cancellationToken) is { } held
            ? new(held.GetHolding().FencingToken, () => held.DisposeAsync().AsTask())
            : null;

    // A TimeoutException would mean a conflict to the users of DistributedLock.
    public override bool IsOutage(Exception exception) => exception is CoordinatorException { Code: ErrorCodes.DeadlineExceeded };

    protected override async ValueTask CloseAsync()
    {
        await _provider.DisposeAsync();
        await base.CloseAsync();
    }
}
