using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Detects that a host begins to start, for which .NET has no event. It registers a no-op hosted service that the host
/// creates first, before it validates options and starts the application's services.
/// </summary>
internal sealed class HostStart(Action begun)
{
    private volatile bool _hasBegun;

    public bool HasBegun => _hasBegun;

    public void AddTo(IServiceCollection services)
    {
        services.Insert(0, ServiceDescriptor.Singleton<IHostedService>(_ => Begin()));
        services.AddSingleton(this);
    }

    /// <summary>Finds the instance in the registrations.</summary>
    /// <returns>Null if none was added.</returns>
    public static HostStart? In(IServiceCollection? services) =>
        services?.Select(service => service.IsKeyedService ? null : service.ImplementationInstance).OfType<HostStart>().LastOrDefault();

    private Nothing Begin()
    {
        _hasBegun = true;
        begun();
        return new Nothing();
    }

    private sealed class Nothing : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
