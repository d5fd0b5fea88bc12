using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Coordinator.Configuration.Provider;

/// <summary>
/// Reports an application's state, based on the host's lifetime events and the application's health checks.
/// </summary>
/// <param name="start">Detects when the host begins to start, or null if no such detection was registered.</param>
internal sealed class HostHealth(IHost host, HostStart? start = null)
{
    /// <summary>
    /// The name prefix of Coordinator's own health checks. They are ignored when a rollout is evaluated, because the
    /// cluster's availability does not depend on the application's settings.
    /// </summary>
    private const string ClusterChecks = "coordinator-";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(5);

    private readonly IHostApplicationLifetime? _lifetime = host.Services.GetService(typeof(IHostApplicationLifetime)) as IHostApplicationLifetime;

    /// <summary>
    /// The health check service. It is resolved lazily, so that the checks are not created for a host that is built but
    /// never started, for example by a tool.
    /// </summary>
    private readonly Lazy<HealthCheckService?> _checks = new(() => FindChecks(host));

    public bool HasStarted => _lifetime?.ApplicationStarted.IsCancellationRequested ?? true;

    /// <summary>
    /// Whether startup has begun, regardless of its outcome. A host can be built and used without being started.
    /// </summary>
    public bool HasBegun => start?.HasBegun == true || HasStarted;

    /// <summary>Whether a stop has been requested.</summary>
    public bool IsStopping => _lifetime?.ApplicationStopping.IsCancellationRequested ?? false;

    /// <summary>Whether the host's services have been disposed.</summary>
    public bool IsGone
    {
        get
        {
            try
            {
                host.Services.GetService(typeof(IHostApplicationLifetime));
                return false;
            }
            catch (ObjectDisposedException)
            {
                return true;
            }
        }
    }

    /// <summary>Runs the health checks.</summary>
    /// <returns>The names and descriptions of the unhealthy checks.</returns>
    public async Task<IReadOnlyDictionary<string, string>> FindUnhealthyAsync(CancellationToken stopping)
    {
        if (_checks.Value is not { } checks)
            return new Dictionary<string, string>();
        using CancellationTokenSource limit = CancellationTokenSource.CreateLinkedTokenSource(stopping);
        limit.CancelAfter(WaitTimeout);
        try
        {
            HealthReport report = await checks
                .CheckHealthAsync(check => !check.Name.StartsWith(ClusterChecks, StringComparison.Ordinal), limit.Token).ConfigureAwait(false);
            return report.Entries.Where(entry => entry.Value.Status == HealthStatus.Unhealthy)
                .ToDictionary(entry => entry.Key, entry => entry.Value.Description ?? entry.Value.Exception?.Message ?? "unhealthy");
        }
        catch (OperationCanceledException) when (!stopping.IsCancellationRequested)
        {
            return new Dictionary<string, string> { ["health checks"] = $"The health checks did not complete within {WaitTimeout.TotalSeconds} s." };
        }
    }

    private static HealthCheckService? FindChecks(IHost host)
    {
        try
        {
            return host.Services.GetService(typeof(HealthCheckService)) as HealthCheckService;
        }
        // If the health checks cannot be created, treat the application as having none.
        catch (Exception)
        {
            return null;
        }
    }
}
