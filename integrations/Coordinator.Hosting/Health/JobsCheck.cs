using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Coordinator.Hosting;

/// <summary>
/// A health check that verifies that each job registered by this instance has succeeded in time, regardless of which
/// instance ran it.
/// </summary>
internal sealed class JobsCheck(JobStates? jobs, TimeProvider time) : IHealthCheck
{
    private const int MaxListed = 20;

    public Task<HealthCheckResult> CheckHealthAsync(HealthCheckContext context, CancellationToken cancellationToken = default)
    {
        DateTimeOffset now = time.GetUtcNow();
        string[] problems =
        [
            .. (jobs?.Partitioned ?? []).Select(job => job.SourceProblem is { } problem ? $"Job \"{job.Name}\": {problem}" : null).OfType<string>(),
            .. (jobs?.All ?? []).Select(job => job.FindProblem(now) is { } problem ? $"Job \"{job.Name}\": {problem}" : null).OfType<string>(),
        ];
        string more = problems.Length > MaxListed ? $" {problems.Length - MaxListed} more jobs have problems." : "";
        return Task.FromResult(problems.Length == 0
            ? HealthCheckResult.Healthy("All jobs are healthy.")
            : new HealthCheckResult(context.Registration.FailureStatus, string.Join(" ", problems.Take(MaxListed)) + more));
    }
}
