using Coordinator.Client;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Hosting;

/// <summary>Checks that the cluster has a quorum and can serve this instance.</summary>
/// <param name="outage">
/// The outage signal of an in-process cluster, or <see langword="null"/> for a remote cluster. The availability of a
/// remote cluster is known only from its responses.
/// </param>
internal sealed class ReadinessHealthCheck(CoordinatorClient client, CoordinatorHealthOptions options, OutageSignal? outage) : IHealthCheck
{
    public async Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        using CancellationTokenSource asking = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Task<Exception?> asked = ClusterProbe.RunAsync(client, options.Key, ReadConsistency.Linearizable, options.Timeout, asking.Token);
        if (outage?.Begun is { } begun && await Task.WhenAny(asked, begun) == begun)
        {
            await asking.CancelAsync();
            await ((Task)asked).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return new HealthCheckResult(context.Registration.FailureStatus, await begun);
        }
        Exception? problem = await asked;
        return problem is null
            ? HealthCheckResult.Healthy("The cluster is available.")
            : new HealthCheckResult(context.Registration.FailureStatus, problem.Message, problem);
    }
}
