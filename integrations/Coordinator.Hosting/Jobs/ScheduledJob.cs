using Coordinator.Client;

namespace Coordinator.Hosting;

/// <summary>
/// The base class for work that runs on a schedule. Each run is started by only one instance of the application.
/// </summary>
/// <remarks>
/// Register the job with <c>AddScheduledJob</c>. Each run creates a new job object in its own service scope, so you can
/// inject scoped services.
/// </remarks>
public abstract class ScheduledJob
{
    /// <summary>Whether the job's code receives the run's token, and can therefore stop early.</summary>
    internal virtual bool ReceivesToken => true;

    /// <summary>Executes one run. The run succeeds if the method returns and fails if it throws.</summary>
    /// <remarks>
    /// If <paramref name="stopping"/> is canceled when the method returns, the run is interrupted instead of
    /// successful, unless you have called <see cref="JobRun.MarkCompleted"/>.
    /// </remarks>
    /// <param name="run">
    /// The run's due time and lock. Pass its <see cref="HoldingHandle.FencingToken"/> with each write, so that the
    /// store can reject late writes from a paused instance.
    /// </param>
    /// <param name="stopping">
    /// A token that is canceled when the lock is lost, or when the run must stop as configured in
    /// <see cref="ScheduledJobOptions"/>.
    /// </param>
    /// <returns>A task that represents the run.</returns>
    protected abstract Task RunAsync(JobRun run, CancellationToken stopping);

    internal Task StartAsync(JobRun run, CancellationToken stopping) => RunAsync(run, stopping);
}
