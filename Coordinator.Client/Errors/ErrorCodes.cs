using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>
/// The values of <see cref="ErrorCode"/>, to compare a <see cref="CoordinatorException.Code"/> with. Whoever imports that one's
/// namespace for it has two types named ConfigEntry; <see cref="ErrorText"/> there says what each code means.
/// </summary>
/// <example><code>
/// catch (CoordinatorException e) when (e.Code == ErrorCodes.DeadlockDetected)
/// </code></example>
public static class ErrorCodes
{
    public const ErrorCode InvalidRequest = ErrorCode.InvalidRequest;
    public const ErrorCode InvalidName = ErrorCode.InvalidName;
    public const ErrorCode InvalidTtl = ErrorCode.InvalidTtl;
    public const ErrorCode InvalidWait = ErrorCode.InvalidWait;
    public const ErrorCode ValueTooLarge = ErrorCode.ValueTooLarge;
    public const ErrorCode RequestTooLarge = ErrorCode.RequestTooLarge;
    public const ErrorCode UnsupportedContentType = ErrorCode.UnsupportedContentType;
    public const ErrorCode UnknownPath = ErrorCode.UnknownPath;
    public const ErrorCode MethodNotAllowed = ErrorCode.MethodNotAllowed;
    public const ErrorCode ForbiddenHost = ErrorCode.ForbiddenHost;
    public const ErrorCode ForbiddenOrigin = ErrorCode.ForbiddenOrigin;
    public const ErrorCode Unauthenticated = ErrorCode.Unauthenticated;
    public const ErrorCode PermissionDenied = ErrorCode.PermissionDenied;
    public const ErrorCode TokenNotFound = ErrorCode.TokenNotFound;
    public const ErrorCode QuotaExceeded = ErrorCode.QuotaExceeded;
    public const ErrorCode TooManyTokens = ErrorCode.TooManyTokens;
    public const ErrorCode SessionNotFound = ErrorCode.SessionNotFound;
    public const ErrorCode LockNotAcquired = ErrorCode.LockNotAcquired;
    public const ErrorCode LockNotHeld = ErrorCode.LockNotHeld;
    public const ErrorCode LockAlreadyHeld = ErrorCode.LockAlreadyHeld;
    public const ErrorCode LockNotFound = ErrorCode.LockNotFound;
    public const ErrorCode KeyNotFound = ErrorCode.KeyNotFound;
    public const ErrorCode RequestIdStale = ErrorCode.RequestIdStale;
    public const ErrorCode TooManyWaiters = ErrorCode.TooManyWaiters;
    public const ErrorCode TooManyHoldings = ErrorCode.TooManyHoldings;
    public const ErrorCode TooManyOpenRequests = ErrorCode.TooManyOpenRequests;
    public const ErrorCode TooManySessions = ErrorCode.TooManySessions;
    public const ErrorCode NotWaiting = ErrorCode.NotWaiting;
    public const ErrorCode RequestMismatch = ErrorCode.RequestMismatch;
    public const ErrorCode PeerNotFound = ErrorCode.PeerNotFound;
    public const ErrorCode PeerChangeRefused = ErrorCode.PeerChangeRefused;
    public const ErrorCode PeerChangeInProgress = ErrorCode.PeerChangeInProgress;
    public const ErrorCode PeerNotCaughtUp = ErrorCode.PeerNotCaughtUp;
    public const ErrorCode QuorumAtRisk = ErrorCode.QuorumAtRisk;
    public const ErrorCode SiloNotFound = ErrorCode.SiloNotFound;
    public const ErrorCode SiloUnreachable = ErrorCode.SiloUnreachable;
    public const ErrorCode NotLeader = ErrorCode.NotLeader;
    public const ErrorCode NoQuorum = ErrorCode.NoQuorum;
    public const ErrorCode OutcomeUnknown = ErrorCode.OutcomeUnknown;
    public const ErrorCode Overloaded = ErrorCode.Overloaded;
    public const ErrorCode Stopping = ErrorCode.Stopping;
    public const ErrorCode StorageUnavailable = ErrorCode.StorageUnavailable;
    public const ErrorCode Quarantined = ErrorCode.Quarantined;
    public const ErrorCode DeadlineExceeded = ErrorCode.DeadlineExceeded;
    public const ErrorCode SpansGroups = ErrorCode.SpansGroups;
    public const ErrorCode Internal = ErrorCode.Internal;
    public const ErrorCode ReplicaBehind = ErrorCode.ReplicaBehind;
    public const ErrorCode RolledBack = ErrorCode.RolledBack;
    public const ErrorCode TooManyWatches = ErrorCode.TooManyWatches;
    public const ErrorCode SnapshotInProgress = ErrorCode.SnapshotInProgress;
    public const ErrorCode MemberNotUpgraded = ErrorCode.MemberNotUpgraded;
    public const ErrorCode Compacted = ErrorCode.Compacted;
    public const ErrorCode RevisionInFuture = ErrorCode.RevisionInFuture;
    public const ErrorCode ConditionFailed = ErrorCode.ConditionFailed;
    public const ErrorCode NestedTransaction = ErrorCode.NestedTransaction;
    public const ErrorCode DuplicateKey = ErrorCode.DuplicateKey;
    public const ErrorCode TooManyOperations = ErrorCode.TooManyOperations;
    public const ErrorCode TooManyKeys = ErrorCode.TooManyKeys;
    public const ErrorCode TooManyBoundKeys = ErrorCode.TooManyBoundKeys;
    public const ErrorCode AnswerTooLarge = ErrorCode.AnswerTooLarge;
    public const ErrorCode ConfigurationFull = ErrorCode.ConfigurationFull;
    public const ErrorCode LimitMismatch = ErrorCode.LimitMismatch;
    public const ErrorCode UpgradeInProgress = ErrorCode.UpgradeInProgress;
    public const ErrorCode DeadlockDetected = ErrorCode.DeadlockDetected;
    public const ErrorCode LeaseNotFound = ErrorCode.LeaseNotFound;
    public const ErrorCode CandidateNotFound = ErrorCode.CandidateNotFound;
    public const ErrorCode TooManyLeases = ErrorCode.TooManyLeases;
    public const ErrorCode HoldingAmbiguous = ErrorCode.HoldingAmbiguous;
    public const ErrorCode TooManyReentries = ErrorCode.TooManyReentries;
    public const ErrorCode GrantsHeldBack = ErrorCode.GrantsHeldBack;
    public const ErrorCode InvalidPermits = ErrorCode.InvalidPermits;
    public const ErrorCode JobNotFound = ErrorCode.JobNotFound;
    public const ErrorCode JobInUse = ErrorCode.JobInUse;
    public const ErrorCode JobPaused = ErrorCode.JobPaused;
    public const ErrorCode RunNotDue = ErrorCode.RunNotDue;
    public const ErrorCode RunAlreadyStarted = ErrorCode.RunAlreadyStarted;
    public const ErrorCode ScheduleReplaced = ErrorCode.ScheduleReplaced;
    public const ErrorCode TooManyJobs = ErrorCode.TooManyJobs;
    public const ErrorCode ReleaseNotFound = ErrorCode.ReleaseNotFound;
    public const ErrorCode ReleaseRefused = ErrorCode.ReleaseRefused;
    public const ErrorCode ReleaseNotChecked = ErrorCode.ReleaseNotChecked;
    public const ErrorCode ReleaseInProgress = ErrorCode.ReleaseInProgress;
    public const ErrorCode InvalidHoldTime = ErrorCode.InvalidHoldTime;
    public const ErrorCode TooManyResources = ErrorCode.TooManyResources;
}
