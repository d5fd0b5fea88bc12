using System.Net;
using Coordinator.Client;

namespace Coordinator.Tests.Guarantees.Callers;

/// <summary>Takes locks with the .NET client.</summary>
internal class ClientCaller : RelayedCaller
{
    public ClientCaller(IPEndPoint server, TimeSpan ttl)
        : base(server) => Client = new(new CoordinatorClientOptions { Endpoints = [Url], SessionTtl = ttl });

    protected CoordinatorClient Client { get; }

    public override async Task<CallerGrant?> TryAcquireAsync(string name, TimeSpan wait, CancellationToken cancellationToken = default) =>
        await Client.Locks.TryAcquireAsync(name, new AcquireOptions { Wait = wait }, cancellationToken) is { } held
            ? new(held.FencingToken, () => held.DisposeAsync().AsTask())
            : null;

    public override bool IsOutage(Exception exception) => exception is CoordinatorTimeoutException;

    protected override ValueTask CloseAsync() => Client.DisposeAsync();
}
