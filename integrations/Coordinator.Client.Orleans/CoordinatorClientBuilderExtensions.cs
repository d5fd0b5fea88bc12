using Coordinator.Client.Connection;
using Microsoft.Extensions.DependencyInjection;
using Orleans;
using Orleans.Hosting;

namespace Coordinator.Client.Orleans;

/// <summary>Provides extension methods that add Coordinator to an Orleans client.</summary>
public static class CoordinatorClientBuilderExtensions
{
    /// <summary>
    /// Registers the <see cref="CoordinatorClient"/> from <see cref="CoordinatorGrainExtensions.GetCoordinator"/> as a
    /// singleton service. The Coordinator client's session ends when the Orleans client stops. Coordinator
    /// configuration sources that are added later also read from the silos, unless they specify a server.
    /// </summary>
    /// <param name="builder">The Orleans client builder.</param>
    /// <returns>The builder, so that calls can be chained.</returns>
    public static IClientBuilder UseCoordinator(this IClientBuilder builder)
    {
        ArgumentNullException.ThrowIfNull(builder);
        SharedClientOptionsResolver.AddTo(builder.Services);
        builder.Services.AddSingleton(services => services.GetRequiredService<IClusterClient>().GetCoordinator());
        builder.Services.AddSingleton<ILifecycleParticipant<IClusterClientLifecycle>, OrleansClientSessionCloser>();
        DefaultSettingsTransport.Set(builder.Configuration, client => new OrleansSettingsTransport(builder).Connect(client));
        return builder;
    }
}

/// <summary>
/// Closes the Coordinator sessions when the Orleans client stops, while the silos are still reachable.
/// </summary>
internal sealed class OrleansClientSessionCloser(IServiceProvider services) : ILifecycleParticipant<IClusterClientLifecycle>
{
    // Application code can use either IClusterClient or IGrainFactory, and each has its own Coordinator client. Resolve
    // these two services only at shutdown. Resolving them earlier would create a circular dependency, because the
    // Orleans client depends on this class.
    private IEnumerable<IGrainFactory> Factories =>
        [services.GetRequiredService<IClusterClient>(), services.GetRequiredService<IGrainFactory>()];

    public void Participate(IClusterClientLifecycle lifecycle) => lifecycle.Subscribe(
        nameof(OrleansClientSessionCloser), ServiceLifecycleStage.Active, _ => Task.CompletedTask,
        _ => Task.WhenAll(Factories.Select(grains => grains.EndCoordinatorAsync())));
}
