using Coordinator.Contracts;

namespace Coordinator.Client.Machine;

/// <summary>
/// Classifies error codes into errors that end a request and errors that are retried with the same request ID.
/// </summary>
internal static class ErrorRules
{
    /// <summary>
    /// Returns whether the service is temporarily unable to process the request or to report its outcome. The client
    /// resends the same bytes, which is safe under rule 14.
    /// </summary>
    public static bool IsTransient(ErrorCode code) => code is ErrorCode.NotLeader or ErrorCode.NoQuorum
        or ErrorCode.Overloaded or ErrorCode.Stopping or ErrorCode.StorageUnavailable or ErrorCode.OutcomeUnknown
        or ErrorCode.Quarantined or ErrorCode.ReplicaBehind or ErrorCode.DeadlineExceeded or ErrorCode.TooManyOpenRequests;

    /// <summary>
    /// Returns whether retries will continue to fail until the request, a permission or the session changes. Other
    /// errors resolve over time, or when capacity is freed or a token is renewed.
    /// </summary>
    public static bool IsForGood(ErrorCode code) =>
        code is (> ErrorCode.Ok and < ErrorCode.Unauthenticated) or ErrorCode.PermissionDenied or ErrorCode.SessionNotFound or ErrorCode.SpansGroups;

    /// <summary>
    /// Returns whether the error is specific to the connected server, so that another server might succeed.
    /// </summary>
    public static bool IsOfTheSilo(ErrorCode code) => code is ErrorCode.NotLeader or ErrorCode.Stopping
        or ErrorCode.StorageUnavailable or ErrorCode.Quarantined or ErrorCode.ReplicaBehind;

    /// <summary>
    /// Returns whether the result of a release means that the grant is no longer held, which counts as success.
    /// </summary>
    public static bool MeansNotHeld(ErrorCode code) =>
        code is ErrorCode.Ok or ErrorCode.LockNotHeld or ErrorCode.LockNotFound or ErrorCode.SessionNotFound
            or ErrorCode.LeaseNotFound;
}
