using Coordinator.Client;
using Coordinator.Client.Orleans;
using Coordinator.Grains.Orleans;
using Coordinator.Silo.Http;
using Orleans;
using Orleans.Hosting;
using Orleans.Runtime;
using Orleans.Serialization;

namespace Coordinator.Silo.Orleans;

/// <summary>Adds Coordinator to an Orleans silo.</summary>
public static class CoordinatorSiloBuilderExtensions
{
    /// <summary>
    /// Runs peers of the groups in this silo, and serves grains and Orleans clients through grain calls. The same on every
    /// silo that has it. <see cref="CoordinatorClient"/> is a service then, unless the application has another one. For HTTP and
    /// native clients as well, put <c>MapCoordinatorHttp</c> and <c>MapCoordinatorWire</c> into the application's pipeline, with
    /// the list of <see cref="Grains.GroupGateway"/> that this makes a service.
    /// </summary>
    public static ISiloBuilder UseCoordinator(this ISiloBuilder builder, OrleansGroupOptions options)
    {
        ArgumentNullException.ThrowIfNull(builder);
        ArgumentNullException.ThrowIfNull(options);
        builder.Services.AddInterfaces();
        builder.Services.AddSingleton<ITypeConverter, MovedTypes>();
        builder.Services.PostConfigureAll<OrleansJsonSerializerOptions>(FormerTypeNames.Write);
        builder.Services.AddSingleton<SiloEnding>();
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>>(services => services.GetRequiredService<SiloEnding>());
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, GrainsSessionCloser>();
        builder.Services.AddSingleton<ILifecycleParticipant<ISiloLifecycle>, SecretKeyReport>();
        if (builder.Services.All(service => service.ServiceType != typeof(CoordinatorClient)))
        {
            builder.Services.AddSingleton<ClientOfSilo>();
            builder.Services.AddSingleton(services => services.GetRequiredService<IClusterClient>().GetCoordinator());
        }
        return builder.AddOrleansGroup(options);
    }
}
