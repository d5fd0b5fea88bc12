using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;

namespace Coordinator.Client.Orleans;

/// <summary>Provides extension methods that add Coordinator to an Orleans client.</summary>
public static class CoordinatorClientBuilderExtensions
{
    /// <summary>
    /// Registers the <see cref="CoordinatorClient"/> from <see cref="CoordinatorGrainExtensions.GetCoordinator"/> as a
    /// singleton service. Its session ends when the Orleans client stops.
    /// </summary>
    /// <param name="builder">The Orleans client builder.</param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static IClientBuilder UseCoordinator(this IClientBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        builder.Services.AddSingleton(services => services.GetRequiredService<IClusterClient>().GetCoordinator());
        builder.Services.AddSingleton<ILifecycleParticipant<IClusterClientLifecycle>, CoordinatorClientEnd>();
        return builder;
    }
}

/// <summary>Ends the Coordinator sessions while the silos are still reachable.</summary>
internal sealed class CoordinatorClientEnd(IServiceProvider services) : ILifecycleParticipant<IClusterClientLifecycle>
{
    // Application code can use either grain factory, and each has its own Coordinator client. They are resolved only at
    // shutdown, because the Orleans client itself depends on its lifecycle participants.
    private IEnumerable<IGrainFactory> Factories =>
        [services.GetRequiredService<IClusterClient>(), services.GetRequiredService<IGrainFactory>()];

    public void Participate(IClusterClientLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(CoordinatorClientEnd), ServiceLifecycleStage.Active, _ => Task.CompletedTask,
        _ => Task.WhenAll(Factories.Select(grains => grains.EndCoordinatorAsync())));
}
