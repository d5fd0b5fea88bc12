using Coordinator.Hosting;
using Coordinator.Server.Instances;
using Microsoft.Extensions.Logging;

namespace Coordinator.InApplication;

/// <summary>
/// Logs one message when a database outage makes Coordinator unavailable in this instance, and one message when the
/// outage ends. The database is not probed while the instance is ready.
/// </summary>
/// <param name="health">
/// Records the outage, so that the health check can report the outage immediately instead of waiting for a cluster
/// request to time out.
/// </param>
internal sealed class InstanceOutages(InstanceDatabase database, Func<bool> isReady, KnownOutage health, ILogger log)
{
    private static readonly TimeSpan LookInterval = TimeSpan.FromSeconds(1);

    public async Task ReportAsync(CancellationToken stopping)
    {
        try
        {
            while (true)
            {
                await Task.Delay(LookInterval, stopping);
                if (isReady())
                {
                    if (health.Begun.IsCompleted)
                        InstanceLog.ServesAgain(log);
                    health.End();
                }
                else if (!health.Begun.IsCompleted && await database.FindFaultAsync(stopping) is { } fault)
                {
                    InstanceLog.TakesNoPart(log, fault);
                    health.Begin(fault);
                }
            }
        }
        catch (OperationCanceledException) when (stopping.IsCancellationRequested)
        {
            // The instance is stopping.
        }
    }
}
