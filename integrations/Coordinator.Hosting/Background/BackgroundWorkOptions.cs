using Coordinator.Contracts;

namespace Coordinator.Hosting;

/// <summary>Options that control the leader services, partitioned services and jobs of this instance.</summary>
/// <remarks>
/// Options that are bound to a configuration section take effect when the configuration is reloaded. See
/// <see cref="BackgroundWorkServiceCollectionExtensions.ConfigureBackgroundWork"/>.
/// </remarks>
public sealed class BackgroundWorkOptions
{
    /// <summary>
    /// Gets or sets a value indicating whether this instance runs services and scheduled jobs. The default is
    /// <see langword="true"/>, except in a deployment slot (<c>Coordinator:DeploymentSlotOf</c>).
    /// </summary>
    /// <remarks>
    /// When the value changes to <see langword="false"/>, leader and partitioned services are canceled, and job runs in
    /// progress follow <see cref="ScheduledJobOptions.OnStop"/>. Startup tasks follow <see cref="RunStartupTasks"/>.
    /// </remarks>
    public bool Enabled { get; set; } = true;

    /// <summary>
    /// Gets or sets a value indicating whether this instance runs its startup tasks. The default is
    /// <see langword="true"/>, except in a deployment slot (<c>Coordinator:DeploymentSlotOf</c>).
    /// </summary>
    /// <remarks>The option is read only at startup.</remarks>
    public bool RunStartupTasks { get; set; } = true;

    /// <summary>Gets or sets the maximum number of job runs that this instance executes at the same time.</summary>
    /// <value>From 1 to 1,000. The default is 20.</value>
    /// <remarks>
    /// A further run starts on another instance, or waits until a run ends. Lowering the limit cancels no run.
    /// Up to a quarter of the limit is reserved for jobs that have no run in progress.
    /// </remarks>
    public int MaxConcurrentRuns { get; set; } = 20;

    /// <summary>Gets or sets the <see cref="ScheduledJobOptions.SessionTtl"/> of the jobs that set none.</summary>
    /// <value>
    /// From 0.5 seconds to one day. The default is <see langword="null"/>, which runs jobs in the client's session.
    /// </value>
    /// <remarks>The option does not apply to leader services, partitioned services or startup tasks.</remarks>
    public TimeSpan? SessionTtl { get; set; }

    internal static string SessionTtlRange => $"from {DurationFormat.Of(Limits.TtlMin)} to {DurationFormat.Of(Limits.TtlMax)}";

    internal static bool IsValidSessionTtl(TimeSpan? ttl) => ttl is null || (ttl >= Limits.TtlMin && ttl <= Limits.TtlMax);
}
