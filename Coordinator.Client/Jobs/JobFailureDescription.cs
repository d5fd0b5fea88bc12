using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>Describes an unsuccessful job run that no later attempt has repaired and no user has dismissed.</summary>
public sealed record JobFailureDescription
{
    /// <summary>Gets the name of the job.</summary>
    public string JobName { get; init; } = "";

    /// <summary>Gets the latest unsuccessful attempt for the due time.</summary>
    public JobRunDescription Run { get; init; } = new();

    /// <summary>Gets the full name of the exception's type, or an empty string if no exception was reported.</summary>
    public string ExceptionType { get; init; } = "";

    /// <summary>Gets the exception and its inner exceptions with their stack frames, shortened to 4 KiB.</summary>
    /// <value>An empty string if no exception was reported, or if the cluster dropped the text to save space.</value>
    public string StackTrace { get; init; } = "";

    /// <summary>Gets a value indicating whether a retry or rerun of the due time is waiting or in progress.</summary>
    /// <remarks>The waiting retry of a paused job's scheduled run does not count, because it never starts.</remarks>
    public bool IsRetrying { get; init; }

    /// <summary>Gets the job's <see cref="JobDescription.DroppedFailures"/>.</summary>
    public long DroppedFailures { get; init; }

    internal static JobFailureDescription Of(JobFailureInfo failure) => new()
    {
        JobName = failure.Job,
        Run = JobRunDescription.Of(failure.Run, isOver: true),
        ExceptionType = failure.ExceptionType,
        StackTrace = failure.StackTrace,
        IsRetrying = failure.Retrying,
        DroppedFailures = failure.DroppedFailures,
    };
}
