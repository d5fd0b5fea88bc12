using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Tests.Integrations.Configuration;

/// <summary>A background service that throws as soon as the setting "Fatal" exists, which stops its host.</summary>
internal sealed class FailingWorker(IConfiguration settings) : BackgroundService
{
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        while (settings["Fatal"] is null)
            await Task.Delay(20, stoppingToken);
        throw new InvalidOperationException($"Cannot work with {settings["Fatal"]}.");
    }
}
