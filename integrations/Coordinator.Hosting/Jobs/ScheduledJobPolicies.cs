namespace Coordinator.Hosting;

/// <summary>
/// Specifies how to handle runs that were due while no instance was running or the cluster was unavailable.
/// </summary>
public enum MissedRuns
{
    /// <summary>Starts one run for the latest missed time as soon as possible.</summary>
    RunOnce,

    /// <summary>
    /// Starts every missed run, oldest first, including runs that were due while another run was in progress, and runs
    /// that an earlier schedule missed.
    /// </summary>
    RunAll,

    /// <summary>
    /// Skips missed runs and waits for the next due time. A run is missed if it cannot start within one minute.
    /// </summary>
    Skip,
}

/// <summary>Specifies what happens when a run is still in progress at the next due time.</summary>
public enum Overlap
{
    /// <summary>Skips the next run.</summary>
    Skip,

    /// <summary>Starts the next run when the current run ends.</summary>
    Wait,

    /// <summary>Cancels the current run, and starts the next run after the current run has ended.</summary>
    Stop,
}

/// <summary>
/// Specifies how to handle a run whose instance crashed, was paused for too long, or lost contact with the cluster.
/// </summary>
public enum LostRun
{
    /// <summary>Abandons the run and waits for the next due time.</summary>
    GiveUp,

    /// <summary>
    /// Restarts the run on another instance. The first attempt might still be writing, so protect the job's writes with
    /// its fencing token, for example by using <c>FenceWrites</c>.
    /// </summary>
    StartAgain,
}

/// <summary>
/// Specifies how to handle a run whose instance is shutting down, or on whose instance the job is being disabled.
/// </summary>
public enum StoppedInstance
{
    /// <summary>
    /// Lets the run finish. At shutdown, a run that takes too long is canceled 10 seconds before the host's
    /// <c>ShutdownTimeout</c> elapses, so that other services also have time to stop.
    /// </summary>
    Finish,

    /// <summary>Cancels the run, so that another instance can restart it immediately.</summary>
    HandOver,
}
