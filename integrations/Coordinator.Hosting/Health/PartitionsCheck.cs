using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Hosting;

/// <summary>A health check for partitioned services, which uses only this instance's view of them.</summary>
internal sealed class PartitionsCheck(IEnumerable<PartitionedServiceState> services) : IHealthCheck
{
    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        string[] problems = [.. services.SelectMany(service => service.FindProblems(), (service, problem) => $"Service \"{service.Name}\": {problem}")];
        return Task.FromResult(problems.Length == 0
            ? HealthCheckResult.Healthy("All partitioned services are healthy.")
            : new HealthCheckResult(context.Registration.FailureStatus, string.Join(" ", problems)));
    }
}
