namespace Coordinator.Hosting.Orleans;

/// <summary>Provides options for the singleton grains that are active on a silo.</summary>
public sealed class SingletonGrainOptions
{
    /// <summary>
    /// Gets or sets how long a timer callback or call of a singleton grain can run before the health check
    /// <c>coordinator-leaders</c> is degraded. The callback or call is not canceled.
    /// </summary>
    /// <value>A positive time. The default is 30 seconds.</value>
    public TimeSpan MaxCallDuration { get; set; } = TimeSpan.FromSeconds(30);
}
