using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Orleans.GrainDirectory;

namespace Coordinator.Grains.Orleans;

/// <summary>
/// Keeps the Orleans ADO.NET grain directory working during shutdown. The directory drops all work as soon as the
/// application starts to stop. The peers leave the silo only after that and must be unregistered, or other silos would
/// keep calling them here. This wrapper therefore signals the directory only when the application has stopped.
/// </summary>
internal sealed class GrainDirectoryLifetime(IServiceProvider services) : IServiceProvider, IHostApplicationLifetime
{
    private readonly IHostApplicationLifetime _application = services.GetRequiredService<IHostApplicationLifetime>();

    public CancellationToken ApplicationStarted => _application.ApplicationStarted;

    public CancellationToken ApplicationStopping => _application.ApplicationStopped;

    public CancellationToken ApplicationStopped => _application.ApplicationStopped;

    public void StopApplication() => _application.StopApplication();

    public object? GetService(Type serviceType) =>
        serviceType == typeof(IHostApplicationLifetime) ? this : services.GetService(serviceType);

    /// <summary>Applies this lifetime to the last grain directory that was registered under the given name.</summary>
    public static void LastThrough(IServiceCollection services, string directory)
    {
        ServiceDescriptor added = services.Last(
            one => one.ServiceType == typeof(IGrainDirectory) && directory.Equals(one.ServiceKey));
        Func<IServiceProvider, object?, object> make = added.KeyedImplementationFactory
            ?? throw new InvalidOperationException($"The grain directory {directory} is not registered with a factory in this version of Orleans.");
        services.Remove(added);
        services.AddKeyedSingleton(
            directory, (provider, key) => (IGrainDirectory)make(new GrainDirectoryLifetime(provider), key));
    }
}
