using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Detects when a .NET host begins to start, for which .NET has no event. It registers a hosted service that does
/// nothing. The host creates that service first, before it validates options and starts the application's services.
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

    /// <summary>Finds the <see cref="HostStart"/> that was added to the service collection.</summary>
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
