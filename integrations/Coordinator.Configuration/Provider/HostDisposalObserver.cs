using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Configuration.Provider;

/// <summary>Observes the disposal of a host's services, which is the only event after a failed start.</summary>
/// <remarks>
/// Invariant: the callback runs before a cluster inside the application is disposed. The container disposes services in
/// the reverse order of their creation, and this hosted service is registered after that cluster.
/// </remarks>
internal sealed class HostDisposalObserver(Action disposing) : IHostedService, IDisposable
{
    public static void AddTo(IServiceCollection services, Action disposing) => services.AddSingleton<IHostedService>(_ => new HostDisposalObserver(disposing));

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void Dispose() => disposing();
}
