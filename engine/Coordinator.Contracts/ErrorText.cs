using System.Globalization;

namespace Coordinator.Contracts;

/// <summary>
/// Provides readable messages for the errors of the replicated state, whose results contain only an error code.
/// </summary>
internal static class ErrorText
{
    /// <summary>Returns the message for an error code, or an empty string for <see cref="ErrorCode.Ok"/>.</summary>
    public static string Of(ErrorCode code) => code switch
    {
        ErrorCode.Ok => "",
        ErrorCode.Unauthenticated => "The request is not authenticated. Send an access token (Authorization: Bearer …) or a client certificate.",
        ErrorCode.PermissionDenied => "The access policy does not allow this identity to perform the operation.",
        ErrorCode.TokenNotFound => "The access token does not exist. It may have been revoked.",
        ErrorCode.TooManyTokens => "The maximum number of access tokens has been reached. Revoke unused tokens.",
        ErrorCode.QuotaExceeded => "The request would exceed a quota.",
        ErrorCode.SessionNotFound => "The session has ended or does not exist. Its locks have been released. Create a new session.",
        ErrorCode.LockNotAcquired => "Another session holds the lock.",
        ErrorCode.LockNotHeld => "This session does not hold the lock, or the fencing token does not match.",
        ErrorCode.LockAlreadyHeld => "This session already holds the lock.",
        ErrorCode.LockNotFound => "The lock has no holders and no waiters.",
        ErrorCode.KeyNotFound => "The key does not exist.",
        ErrorCode.RequestIdStale => "The result for this request ID is no longer stored because the client has already acknowledged the response.",
        ErrorCode.TooManyWaiters => "Too many requests are already waiting for the lock or job.",
        ErrorCode.TooManyHoldings => "The session has reached the maximum number of resources that it can hold or wait for.",
        ErrorCode.TooManyOpenRequests => "The session has too many requests with unacknowledged responses.",
        ErrorCode.TooManySessions => "The group has reached the maximum number of sessions.",
        ErrorCode.NotWaiting => "The request is not waiting and holds no grant.",
        ErrorCode.RequestMismatch => "The request ID was already used for a different operation.",
        ErrorCode.PeerNotFound => "The peer does not exist or does not have the role that the change requires.",
        ErrorCode.PeerChangeRefused => "The membership change is not valid for the current peers.",
        ErrorCode.PeerChangeInProgress => "Another membership change is in progress. Try again later.",
        ErrorCode.PeerNotCaughtUp => "The learner is too far behind to become a voter. Try again later.",
        ErrorCode.SiloNotFound => "The server is not a member of the cluster.",
        ErrorCode.SiloUnreachable => "The server is unreachable or not ready. Try again later.",
        ErrorCode.NoQuorum => "The cluster is unavailable.",
        ErrorCode.QuorumAtRisk => "The change would put the quorum at risk because too few of the resulting voters are responding.",
        ErrorCode.ReplicaBehind => "This replica is behind the state that the caller has already seen. Try again, or use another server.",
        ErrorCode.RolledBack =>
            "The caller has seen a later state than the group has. Either a database was rolled back, "
            + "or the caller's position is from another cluster or group.",
        ErrorCode.TooManyWatches => "The maximum number of open watches has been reached. Close a watch first.",
        ErrorCode.Compacted => "The revision has been compacted and is no longer available.",
        ErrorCode.RevisionInFuture => "The revision is later than the group's current revision.",
        ErrorCode.ConditionFailed => "The key does not have the expected version or revision.",
        ErrorCode.TooManyKeys => "The request changes too many keys for one revision. Use a longer prefix.",
        ErrorCode.TooManyBoundKeys => "The session has reached the maximum number of bound keys.",
        ErrorCode.AnswerTooLarge => "The values that the transaction reads are too large for one response.",
        ErrorCode.ConfigurationFull => "The group has reached its size limit. Delete keys, release locks or end sessions, or use more groups.",
        ErrorCode.LimitMismatch => "The semaphore is in use with a different limit. Use the same limit, or change it with set-limit.",
        ErrorCode.UpgradeInProgress => "Another reader is upgrading or holds the upgradeable lock. Release the read lock, then acquire the write lock.",
        ErrorCode.DeadlockDetected =>
            "Waiting would cause a deadlock between sessions. Release a lock first.",
        ErrorCode.LeaseNotFound => "The lease was released, has expired or does not exist.",
        ErrorCode.CandidateNotFound => "The specified session is not a candidate in the election.",
        ErrorCode.HandOverPending => "The leader was asked to resign, but has not resigned yet.",
        ErrorCode.TooManyLeases => "The group has reached the maximum number of leases.",
        ErrorCode.HoldingAmbiguous => "The session holds several matching grants with different permit counts. Specify the number of permits.",
        ErrorCode.TooManyReentries => "The session has reached the maximum number of times that it can reenter the lock.",
        ErrorCode.SnapshotInProgress => "This server is already sending a snapshot to another caller. Try again later.",
        ErrorCode.MemberNotUpgraded => "The request requires a higher feature level. Upgrade all servers, then confirm the upgrade.",
        ErrorCode.GrantsHeldBack =>
            "The group was restored, or its database might have lost changes. It grants no locks during a grace period, so that former holders can stop. "
            + GracePeriodText.Remedy,
        ErrorCode.JobNotFound => "The job does not exist. It was never registered, or it was removed.",
        ErrorCode.JobInUse => "The job is running, or running instances define it and would register it again.",
        ErrorCode.RunNotFound =>
            $"The requested run is unknown. A job retains its last {JobRules.RetainedOutcomes} requests and their arguments, or fewer if memory is low.",
        ErrorCode.JobDisabled => "All instances have disabled the job. Set its Enabled option to true, and then request the run again.",
        ErrorCode.JobPaused => "The job is paused.",
        ErrorCode.RunNotDue => "The run is not due yet according to the leader's clock, or its retry delay has not elapsed.",
        ErrorCode.RunAlreadyStarted => "This run of the job, or a later run, has already been started.",
        ErrorCode.ScheduleReplaced => "The job's schedule has been replaced by another schedule.",
        ErrorCode.TooManyJobs =>
            "The group has reached the maximum number of jobs and all are in use, or this session has registered the maximum number of jobs.",
        ErrorCode.ReleaseNotFound => "There is no rollout for these settings.",
        ErrorCode.ReleaseRefused => "An instance rejected these settings.",
        ErrorCode.ReleaseNotChecked => "No instance has validated these settings.",
        ErrorCode.SettingHidden => "Another key would hide the change. Change or delete that key.",
        ErrorCode.ReleaseInProgress => "Another rollout of these settings is in progress on some instances. Publish or drop it first.",
        _ => $"The request was rejected with the error {code}.",
    };

    /// <summary>
    /// Returns the message of a query response. If the requested time was compacted, the message includes the earliest
    /// available time.
    /// </summary>
    public static string WithOldestTime(QueryResponse response)
    {
        ArgumentNullException.ThrowIfNull(response);
        return response is { Error: ErrorCode.Compacted, RevisionUnixMs: > 0 }
            ? $"{response.Message} The earliest available time is {TextOf(response.RevisionUnixMs)}."
            : response.Message;
    }

    private static string TextOf(long unixMs) =>
        DateTimeOffset.FromUnixTimeMilliseconds(unixMs).ToString("yyyy-MM-dd HH:mm:ss zzz", CultureInfo.InvariantCulture);
}
