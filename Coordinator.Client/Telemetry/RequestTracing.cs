using System.Diagnostics;
using Coordinator.Contracts;

namespace Coordinator.Client.Telemetry;

/// <summary>
/// Decides which requests are traced and which responses are errors, for the spans of both the client and the server.
/// </summary>
/// <remarks>
/// Coordinator's own requests, such as those that start a job run or follow settings, are not traced. Each would be a
/// root span, and an idle application would produce traces continuously.
/// </remarks>
internal static class RequestTracing
{
    /// <summary>
    /// The trace parent of a request that is not traced.
    /// </summary>
    public const string Untraced = "-";

    private static readonly AsyncLocal<bool> IsSuppressedInFlow = new();

    /// <summary>Whether the calling flow is Coordinator's own, and has not started an activity since.</summary>
    public static bool IsSuppressed => Activity.Current is null && IsSuppressedInFlow.Value;

    /// <summary>The trace parent of a request that the calling flow sends.</summary>
    public static string CurrentParent => Activity.Current is { IdFormat: ActivityIdFormat.W3C, Id: { } id } ? id : IsSuppressed ? Untraced : "";

    /// <summary>
    /// Leaves the caller's trace, and stops tracing requests for the rest of the calling method, which must be
    /// <see langword="async"/>.
    /// </summary>
    public static void Suppress()
    {
        Activity.Current = null;
        IsSuppressedInFlow.Value = true;
    }

    /// <summary>Undoes <see cref="Suppress"/> for the rest of an async method that runs application code.</summary>
    public static void Resume() => IsSuppressedInFlow.Value = false;

    /// <summary>Tags a span with a response's code. An outcome that callers expect is not tagged as an error.</summary>
    public static void TagResponse(Activity span, ErrorCode code)
    {
        if (code != ErrorCode.Ok)
            span.SetTag(IsExpected(code) ? "coordinator.outcome" : "error.type", Enum.GetName(code));
    }

    private static bool IsExpected(ErrorCode code) => code
        is ErrorCode.KeyNotFound or ErrorCode.LockNotFound or ErrorCode.LeaseNotFound or ErrorCode.JobNotFound
        or ErrorCode.LockNotAcquired or ErrorCode.ConditionFailed
        or ErrorCode.RunAlreadyStarted or ErrorCode.RunNotDue or ErrorCode.JobPaused or ErrorCode.ScheduleReplaced;
}
