using Coordinator.Client;

namespace Coordinator.Hosting;

/// <summary>
/// The base class for work that each instance runs at startup before it serves requests, such as a database migration.
/// Only one instance runs the task at a time.
/// </summary>
/// <remarks>
/// Register the task with <see cref="StartupTaskServiceCollectionExtensions.AddStartupTask{TTask}"/>. The task must be
/// idempotent, because another instance might already have done the work.
/// </remarks>
public abstract class StartupTask
{
    /// <summary>Runs the task. An exception fails the host's startup.</summary>
    /// <param name="held">
    /// The lock with the task's name. Pass its <see cref="HoldingHandle.FencingToken"/> with each write, so that the
    /// store can reject late writes from a paused instance.
    /// </param>
    /// <param name="stopping">
    /// A token that is canceled when the startup is aborted or the lock is lost. After a lost lock, the task runs
    /// again. An aborted startup fails even if the task returns normally.
    /// </param>
    /// <returns>A task that represents the work.</returns>
    protected abstract Task RunAsync(HoldingHandle held, CancellationToken stopping);

    internal Task StartAsync(HoldingHandle held, CancellationToken stopping) => RunAsync(held, stopping);
}
