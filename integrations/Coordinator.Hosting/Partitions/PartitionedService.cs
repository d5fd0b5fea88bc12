using Coordinator.Client;

namespace Coordinator.Hosting;

/// <summary>
/// The base class for work that is split into partitions, which are spread evenly over the application's instances.
/// </summary>
/// <remarks>
/// Register the service with <c>AddPartitionedService</c>. Each time a partition starts, the instance creates a new
/// object in its own service scope, so you can inject scoped services.
/// </remarks>
public abstract class PartitionedService
{
    /// <summary>Works on one partition while this instance owns it.</summary>
    /// <remarks>
    /// If the method throws, the partition restarts after a delay, and can move to another instance.
    /// If the method returns without being canceled, it is not called again until the partition is acquired again.
    /// </remarks>
    /// <param name="partition">
    /// The partition's name and lock. Pass its <see cref="HoldingHandle.FencingToken"/> with each write, so that the
    /// store can reject late writes from a former owner that was paused.
    /// </param>
    /// <param name="stoppingToken">
    /// A token that is canceled when the partition moves, is removed or is lost, when background work is disabled, or
    /// when the host stops.
    /// </param>
    /// <returns>A task that represents the work.</returns>
    protected abstract Task ExecuteAsync(PartitionHandle partition, CancellationToken stoppingToken);

    internal Task RunAsync(PartitionHandle partition, CancellationToken stoppingToken) => ExecuteAsync(partition, stoppingToken);
}
