using Coordinator.Client;
using Coordinator.Contracts;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Hosting;

/// <summary>
/// Checks that the process does not need a restart, which means that its client is running and its leader services stop
/// when they are canceled.
/// </summary>
internal sealed class LiveCheck(CoordinatorClient client, IEnumerable<LeaderState> leaders, CoordinatorHealthOptions options) : IHealthCheck
{
    // A stopped client fails immediately. Liveness probes typically time out after a second and then restart the
    // process, so an unavailable cluster must not delay the result.
    private static readonly TimeSpan Patience = TimeSpan.FromMilliseconds(200);

    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        HealthStatus failed = context.Registration.FailureStatus;
        if (leaders.FirstOrDefault(leader => leader.IsOverdue) is { } overdue)
        {
            return new HealthCheckResult(failed,
                $"The leader service \"{overdue.Name}\" is still running {overdue.Options.StopTimeout} after its CancellationToken was canceled.");
        }
        Exception? problem =
            await Probe.RunAsync(client, options.Key, ReadConsistency.Serializable, Patience, cancellationToken);
        return HasStopped(problem)
            ? new HealthCheckResult(failed, "The client has stopped and does not restart automatically.", problem)
            : HealthCheckResult.Healthy("The client is running.");
    }

    // The client stops after an internal error or when it is disposed.
    private static bool HasStopped(Exception? problem) =>
        problem is ObjectDisposedException or CoordinatorException { Code: ErrorCode.Internal, InnerException: not null };
}
