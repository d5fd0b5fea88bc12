using Microsoft.Extensions.DependencyInjection;
using Orleans;

namespace Coordinator.Client.Orleans;

/// <summary>The service through which <c>UseCoordinatorClient</c> gives grains the application's client.</summary>
internal sealed record RegisteredClientAccessor(CoordinatorClient Client)
{
    public static CoordinatorClient? Find(IGrainFactory grains) =>
        SharedClientOptionsResolver.ServicesOf(grains)?.GetService<RegisteredClientAccessor>()?.Client;
}
