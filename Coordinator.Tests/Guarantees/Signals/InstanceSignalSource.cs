using Coordinator.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Tests.Guarantees.Signals;

/// <summary>An application instance in the test process, with the health check that the guide registers.</summary>
internal sealed class InstanceSignalSource(string name, IServiceProvider services) : ISignalSource
{
    public string Name => name;

    public async Task<bool> IsHealthyAsync(CancellationToken timeout)
    {
        try
        {
            return (await services.GetRequiredService<HealthCheckService>().CheckHealthAsync(timeout)).Status == HealthStatus.Healthy;
        }
        catch (OperationCanceledException) when (timeout.IsCancellationRequested)
        {
            return false;
        }
    }

    public async Task<bool> ServesAsync(CancellationToken timeout)
    {
        try
        {
            await services.GetRequiredService<CoordinatorClient>().Configuration.PutAsync("shop/signals", "written", cancellationToken: timeout);
            return true;
        }
        catch (Exception e) when (e is OperationCanceledException or CoordinatorException)
        {
            return false;
        }
    }
}
