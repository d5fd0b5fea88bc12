using Coordinator.Client;

namespace Coordinator.Hosting;

/// <summary>The base class for a background service that runs on one instance of the application at a time.</summary>
/// <remarks>
/// Register the service with <see cref="LeaderServiceCollectionExtensions.AddLeaderService"/>. Each time an instance
/// becomes the leader, it creates a new object in its own service scope. No state carries over from an earlier
/// leadership, and you can inject scoped services.
/// </remarks>
public abstract class LeaderBackgroundService
{
    /// <summary>Runs the service while this instance is the leader.</summary>
    /// <remarks>
    /// If the method throws, the instance resigns and rejoins the election after a delay. If the method returns without
    /// being canceled, the instance does not rejoin the election until the process restarts.
    /// </remarks>
    /// <param name="leadership">
    /// The handle of the leadership. Pass its <see cref="HoldingHandle.FencingToken"/> with each write, so that the
    /// store can reject late writes from a former leader that was paused.
    /// </param>
    /// <param name="stoppingToken">
    /// A token that is canceled when the host stops, when background work is disabled, when the leader is requested to
    /// resign, or when the leadership is handed over or lost. If the leadership is lost, the token is canceled before
    /// another instance can become the leader. The token is also canceled after this method has ended and its
    /// service scope has been disposed.
    /// </param>
    /// <returns>A task that represents the work.</returns>
    protected abstract Task ExecuteAsync(HoldingHandle leadership, CancellationToken stoppingToken);

    internal Task RunAsync(HoldingHandle leadership, CancellationToken stoppingToken) => ExecuteAsync(leadership, stoppingToken);
}
