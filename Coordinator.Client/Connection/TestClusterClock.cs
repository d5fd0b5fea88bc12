namespace Coordinator.Client.Connection;

/// <summary>
/// The service through which a test cluster gives scheduled jobs its simulated time. Replacing the application's
/// <see cref="TimeProvider"/> instead would also stop the clock of its cookies, caches and retries.
/// </summary>
internal sealed record TestClusterClock(TimeProvider Time)
{
    /// <summary>
    /// Returns the application's custom clock, or else the test cluster's clock, or else the system's.
    /// </summary>
    public static TimeProvider Resolve(IServiceProvider services) =>
        services.GetService(typeof(TimeProvider)) is TimeProvider custom && custom != TimeProvider.System
            ? custom
            : (services.GetService(typeof(TestClusterClock)) as TestClusterClock)?.Time ?? TimeProvider.System;
}
