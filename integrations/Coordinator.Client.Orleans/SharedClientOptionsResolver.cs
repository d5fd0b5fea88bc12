using System.Runtime.CompilerServices;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Orleans;

namespace Coordinator.Client.Orleans;

/// <summary>Finds the application's options for the shared client of a grain factory.</summary>
internal static class SharedClientOptionsResolver
{
    private static readonly ConditionalWeakTable<IGrainFactory, IServiceProvider> Providers = [];

    /// <summary>Records the services of the grain factory, because it does not expose them.</summary>
    public static void AddTo(IServiceCollection services)
    {
        if (services.LastOrDefault(service => service.ServiceType == typeof(IGrainFactory))?.ImplementationFactory is not { } create)
            return;
        services.AddSingleton(provider =>
        {
            var grains = (IGrainFactory)create(provider);
            Providers.AddOrUpdate(grains, provider);
            return grains;
        });
    }

    public static IServiceProvider? ServicesOf(IGrainFactory grains) =>
        Providers.TryGetValue(grains, out IServiceProvider? known) ? known : (grains as IClusterClient)?.ServiceProvider;

    public static CoordinatorClientOptions Of(IGrainFactory grains)
    {
        CoordinatorClientOptions? options = ServicesOf(grains)?.GetService<IOptionsMonitor<CoordinatorClientOptions>>()?.CurrentValue;
        // Options that name a server or a test cluster belong to the application's client for that other cluster.
        return options is { Platform: null } and ({ IsOverGrains: true } or { Endpoints.Count: 0 }) ? options : new();
    }
}
