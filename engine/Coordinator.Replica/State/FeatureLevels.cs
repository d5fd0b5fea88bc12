using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The feature levels that this version can apply (safety rule 25). A group's level is replicated and determines how
/// entries are applied, so replicas of different versions never apply an entry differently.
/// </summary>
internal static class FeatureLevels
{
    /// <summary>
    /// The base level, which supports sessions, all kinds of grants, configuration with history, and feature level
    /// upgrades.
    /// </summary>
    public const int First = 1;

    /// <summary>
    /// The level from which the log carries state hashes. A replica whose hash differs from the majority's quarantines
    /// itself (safety rule 9).
    /// </summary>
    public const int StateHashInLog = 2;

    /// <summary>
    /// The level from which a restored group grants no locks during a grace period. Snapshots store the end of that
    /// period (safety rule 19).
    /// </summary>
    public const int GrantsHeldBack = 3;

    /// <summary>The level from which a semaphore's limit can be changed while the semaphore is in use.</summary>
    public const int LimitChanges = 4;

    /// <summary>
    /// The level from which a session can keep an unused lock cached until another session requests it.
    /// </summary>
    public const int KeptLocks = 5;

    /// <summary>
    /// The level from which a reader-writer lock supports an upgradeable read lock, which one reader at a time can
    /// hold.
    /// </summary>
    public const int UpgradeableLocks = 6;

    /// <summary>
    /// The level that adds access control: an access policy that is checked for every command and read, access tokens
    /// and the audit log.
    /// </summary>
    public const int AccessPermissions = 7;

    /// <summary>
    /// The level from which an access policy can have quotas, and each key records the identity that wrote it.
    /// </summary>
    public const int Quotas = 8;

    /// <summary>
    /// The level from which a session that has acquired the same resource several times can release, cancel and
    /// downgrade each acquisition independently.
    /// </summary>
    public const int HoldsApart = 9;

    /// <summary>
    /// The level from which a command that releases a resource is never rejected because its session has too many open
    /// requests.
    /// </summary>
    public const int ReleasesAlwaysPass = 10;

    /// <summary>
    /// The feature level from which the state hash uses a running hash of each session's stored request results instead
    /// of hashing every result again.
    /// </summary>
    public const int ResultsHashedAsStored = 10;

    /// <summary>The level from which each reentrant acquisition of a lock has its own maximum hold time.</summary>
    public const int HoldTimesApart = 10;

    /// <summary>
    /// The level from which administration can be restricted to operators even if no access policy is enabled.
    /// </summary>
    public const int OperatorsAdminister = 10;

    /// <summary>
    /// The level from which the audit log distinguishes the operator from other identities with the same name.
    /// </summary>
    public const int OperatorsDistinguished = 10;

    /// <summary>
    /// The level from which a lock can have a minimum hold time. No other session gets the lock during that time, even
    /// if the holder releases it or fails.
    /// </summary>
    public const int LeastHolds = 10;

    /// <summary>
    /// The level from which lease renewals can be combined with session keep-alives into one log entry.
    /// </summary>
    public const int LeasesKeptAlive = 10;

    /// <summary>The level that adds scheduled jobs and the locks for their runs.</summary>
    public const int Jobs = 10;

    /// <summary>The level from which a validated change is applied only if its validation is still current.</summary>
    internal const int ValidationGuards = 12;

    /// <summary>The level from which a session can end its registration for a job.</summary>
    internal const int JobUnregistration = 11;

    /// <summary>
    /// The level from which an operator can rerun a due time of a job. From this level, a job also keeps its missed
    /// runs through a schedule change or a restore, and a run's holder reports how long the run took.
    /// </summary>
    internal const int JobReruns = 11;

    /// <summary>The level from which a job records its skipped due times and the run that waits for a slot.</summary>
    internal const int JobDueTimeLedger = 13;

    /// <summary>The level from which a group retains unresolved job failures, and a user can stop a run.</summary>
    internal const int JobFailures = 14;

    /// <summary>The level from which a user can cancel the waiting runs of a job.</summary>
    internal const int JobCancellation = 15;

    /// <summary>
    /// The level from which a job counts its dropped failures, and a manual job is healthy once the failure of its
    /// latest run is no longer listed.
    /// </summary>
    internal const int JobFailureTracking = 15;

    /// <summary>
    /// The level from which the audit log records rollbacks and the steps of rollouts as actions, and describes the
    /// client of a change that has no session.
    /// </summary>
    internal const int AuditedActions = 11;

    /// <summary>The level from which a server can expire the session of a process that has exited.</summary>
    internal const int ExpiryOnExit = 11;

    /// <summary>The level from which a recovery's grace period also passes while the group is stopped.</summary>
    internal const int GracePeriodCredit = 14;

    /// <summary>The level from which a session can have a shorter TTL until its caller collects a grant.</summary>
    internal const int ProvisionalSessions = 13;

    /// <summary>The leader can acknowledge a release before it writes the release (safety rule 32).</summary>
    internal const int OrderedReleases = 11;

    /// <summary>The level from which an operator can end the grace period of a restored group early.</summary>
    public const int HoldBackEnds = 10;

    /// <summary>The level from which the grace period has a separate deadline for leases.</summary>
    internal const int LeaseGracePeriod = 13;

    /// <summary>
    /// The feature level from which a settings rollout's keys have the same permissions as the settings that they
    /// change. From this level, silos also know which settings in a rollout are secret.
    /// </summary>
    public const int Releases = 10;

    /// <summary>
    /// The level from which log entries carry the wall-clock time of their proposal. That time is recorded with
    /// settings, grants, forced releases and audit records. From this level, past grants are recorded, and the audit
    /// log is kept even without an access policy.
    /// </summary>
    public const int TimesOfDay = 10;

    /// <summary>The feature level from which the database uses a single row for all log entries of one write.</summary>
    public const int LogBatches = 10;

    /// <summary>
    /// The feature level from which a rollout can exceed the size of an ordinary transaction, counts toward the quotas
    /// of its settings' prefix, and keeps no secret values after it ends. From this level, an access policy can also
    /// restrict whose instance reports count.
    /// </summary>
    public const int GuardedReleases = 11;

    /// <summary>
    /// The feature level from which other requests can overtake a waiting multi-resource request. This prevents the
    /// waiting request from causing a deadlock (safety rule 20).
    /// </summary>
    public const int YieldingReservations = 11;

    /// <summary>
    /// The level from which servers with a database per peer keep Orleans membership in a majority of those databases.
    /// </summary>
    internal const int QuorumMembership = 12;

    /// <summary>
    /// The level from which a group can archive old values of settings, and a rollback skips partition records.
    /// </summary>
    internal const int SettingsArchive = 12;

    /// <summary>The level from which a single peer moves its log index up to the clock at a cold start.</summary>
    internal const int IndexJumps = 13;

    /// <summary>The level from which every server keeps the timeline in its peers' own database up to date.</summary>
    internal const int RecordedTimelines = 13;

    /// <summary>The level from which one key's history can be erased, and a rollback can skip lost values.</summary>
    internal const int HistoryErasure = 13;

    /// <summary>The level from which each change of a key stores its author.</summary>
    internal const int StoredAuthors = 14;

    /// <summary>The level from which every peer removes erased values from its storage, and reports that.</summary>
    internal const int StoragePurges = 14;

    /// <summary>The level from which servers that have a key also encrypt the passwords that they detect.</summary>
    internal const int EncryptedPasswords = 16;

    /// <summary>The level from which a group stores the encryption keys that servers have generated.</summary>
    internal const int GeneratedKeys = 16;

    /// <summary>The level from which an application's configuration can switch the cluster's connection mode.</summary>
    internal const int ConfiguredConnections = 13;

    /// <summary>The level from which an old transaction in the database does not slow down a peer's writes.</summary>
    internal const int PeerRowGenerations = 12;

    /// <summary>The level from which a holder can report a lost handle of any kind of grant.</summary>
    internal const int LossReports = 16;

    /// <summary>The level from which a peer compresses the snapshots in its storage.</summary>
    internal const int CompressedSnapshots = 14;

    /// <summary>
    /// The level from which a third party can request a handover. An election's queue can then start with any
    /// candidate, and a session records whether it belongs to a native client.
    /// </summary>
    internal const int HandOverRequests = 16;

    /// <summary>The level from which a release that names its acquire request frees no other permits.</summary>
    internal const int ExactPermitReleases = 16;

    /// <summary>The level from which a rollback neither changes nor restores the overrides of feature flags.</summary>
    internal const int KeptFlagOverrides = Contracts.Settings.FeatureFlagOverrideFormat.KeptFromLevel;

    /// <summary>The level from which a transaction can arrive in several parts, and so has no size limit.</summary>
    internal const int StagedTransactions = 16;

    /// <summary>The level from which other users of a server's machine need a credential.</summary>
    internal const int LocalUserChecks = 16;

    /// <summary>The level from which a log entry moves tokens and revisions up after a database has changed.</summary>
    internal const int ReplicatedJumps = 16;

    /// <summary>The level from which an acquire request also waits for its own TTL after a recovery.</summary>
    internal const int RequestGracePeriods = 16;

    /// <summary>The level from which a leader with little memory discards old records early.</summary>
    internal const int TrimmedRecords = 16;

    /// <summary>
    /// The level from which a requested run has an ID, an optional argument and a retained outcome, and no other run
    /// replaces it.
    /// </summary>
    internal const int JobRunRequests = 16;

    /// <summary>The level from which a job that all its instances have disabled skips its due times.</summary>
    internal const int DisabledJobs = 16;

    /// <summary>
    /// The lowest level at which this version serves requests. Replicas still apply all lower levels, because an old
    /// log must replay to the same state.
    /// </summary>
    internal const int Minimum = 15;

    /// <summary>The first release that supports <see cref="Minimum"/>.</summary>
    internal const string MinimumRelease = "0.5.0";

    /// <summary>The highest level that this version supports.</summary>
    public const int Known = 16;

    /// <summary>
    /// The highest feature level that the previous product release supports. That release can serve a group up to this
    /// level, provided that the database schema has not been migrated for a higher level.
    /// </summary>
    public const int KnownBefore = 15;

    /// <summary>Returns the lowest level at which a group can apply an operation.</summary>
    public static int Required(Command.OperationOneofCase operation) => operation switch
    {
        Command.OperationOneofCase.CheckState => StateHashInLog,
        Command.OperationOneofCase.SetSemaphoreLimit => LimitChanges,
        Command.OperationOneofCase.PutAccessPolicy or Command.OperationOneofCase.CreateAccessToken
            or Command.OperationOneofCase.EndAccessToken => AccessPermissions,
        Command.OperationOneofCase.PutJob or Command.OperationOneofCase.ChangeJob => Jobs,
        Command.OperationOneofCase.EndHoldBack => HoldBackEnds,
        Command.OperationOneofCase.ExpireSession => ExpiryOnExit,
        Command.OperationOneofCase.ReportClocks => GracePeriodCredit,
        Command.OperationOneofCase.ReportDatabaseRuns => ReplicatedJumps,
        Command.OperationOneofCase.RequestHandOver => HandOverRequests,
        Command.OperationOneofCase.TrimRecords => TrimmedRecords,
        _ => First,
    };

    /// <summary>
    /// Returns the level that a command requires. It is higher than the operation's level if the command uses a newer
    /// field that cannot be ignored.
    /// </summary>
    public static int Required(Command command)
    {
        ArgumentNullException.ThrowIfNull(command);
        return command switch
        {
            { SecretPrefixes.GeneratedKeys.Count: > 0 } => GeneratedKeys,
            { Transaction.Staged: not null } => StagedTransactions,
            { AcquireLock.AtLeastUs: > 0 } => LeastHolds,
            { AcquireLock.Run: not null } => Jobs,
            { AcquireLock.Upgradeable: true } => UpgradeableLocks,
            { ChangeJob: { } change } => Required(change.Change),
            { PutJob.Report: not null } => JobDueTimeLedger,
            { PutJob.Unregister: true } => JobUnregistration,
            { CompactConfig.Key.Length: > 0 } or { RollBackConfig.SkipLost: true } => HistoryErasure,
            { CompactConfig.RetentionUs: not 0 } => SettingsArchive,
            _ when IsLargeTransaction(command) || RestrictsReports(command) => GuardedReleases,
            _ when HasQuotasOfJobs(command) => Jobs,
            _ when HasQuotas(command) => Quotas,
            _ => Required(command.OperationCase),
        };
    }

    /// <summary>Returns whether an acquire or a release sets a field that a feature level does not know.</summary>
    private static bool HasLaterLockField(int level, Command command) => command switch
    {
        { ReleaseLock.Result: not null } => level < Jobs,
        { AcquireLock.Kept: true } when level < KeptLocks => true,
        { AcquireLock.Upgradeable: true } when level < UpgradeableLocks => true,
        { AcquireLock.AtLeastUs: not 0 } when level < LeastHolds => true,
        { AcquireLock.Run: not null } when level < Jobs => true,
        _ => false,
    };

    /// <summary>Returns the message for a replica that stopped because it does not support the group's level.</summary>
    internal static string Unsupported(int level, int supported) =>
        $"The group is at feature level {level}, but this version supports only level {supported}. Upgrade this server.";

    /// <summary>
    /// Returns a command as it would be read by an older version that supports only <paramref name="level"/>.
    /// Operations and fields that require a higher feature level are removed, because the older version would not
    /// recognize them.
    /// </summary>
    internal static Command AsReadAt(int level, Command command)
    {
        if (command.PutJob is { Unregister: true } && level < JobUnregistration)
        {
            command = command.Clone();
            command.PutJob.Unregister = false;
        }

        if ((command.PutJob?.Report ?? command.AcquireLock?.Run?.Report) is not null && level < JobDueTimeLedger)
        {
            command = command.Clone();
            command.PutJob?.Report = null;
            command.AcquireLock?.Run.Report = null;
        }

        if (level < JobFailures && HasFailureDetails(command))
            command = WithoutFailureDetails(command);
        if (command.CreateSession is { ProvisionalTtlUs: not 0 } && level < ProvisionalSessions)
        {
            command = command.Clone();
            command.CreateSession.ProvisionalTtlUs = 0;
        }

        if (command.ValidationBasis is not null && level < ValidationGuards)
            command = new Command(command) { ValidationBasis = null };
        if (command.CompactConfig is { RetentionUs: not 0 } && level < SettingsArchive)
        {
            command = command.Clone();
            command.CompactConfig.RetentionUs = 0;
        }

        if (command.CompactConfig is { Key.Length: > 0 } && level < HistoryErasure)
            command = new Command(command) { CompactConfig = { Key = "" } };
        if (command.RollBackConfig is { SkipLost: true } && level < HistoryErasure)
            command = new Command(command) { RollBackConfig = { SkipLost = false } };
        if (command.Transaction is { Staged: not null } && level < StagedTransactions)
            command = new Command(command) { Transaction = { Staged = null } };
        if (level < GuardedReleases && RestrictsReports(command))
            command = WithoutReportGrants(command);

        bool isKnown = Required(command.OperationCase) <= level;
        bool hasLaterIdentity = level < AccessPermissions && command.Identity is not null;
        bool hasLaterQuotas = (level < Quotas && HasQuotas(command)) || (level < Jobs && HasQuotasOfJobs(command));

        // Remove even invalid newer fields, because earlier versions do not see them and would not reject the command.
        bool hasLaterField = HasLaterLockField(level, command);
        bool isLaterChange = command.ChangeJob is { } change && level < Required(change.Change);
        bool hasLaterContent = hasLaterField || hasLaterQuotas || isLaterChange;
        if (isKnown && !hasLaterIdentity && !hasLaterContent)
            return command;

        Command known = command.Clone();
        if (hasLaterIdentity)
            known.Identity = null;
        if (!isKnown)
        {
            known.ClearOperation();
        }
        else if (isLaterChange)
        {
            known.ChangeJob.Change = JobChange.None;
        }
        else if (known.ReleaseLock is { } release)
        {
            release.Result = null;
        }
        else if (hasLaterField)
        {
            known.AcquireLock.Kept &= level >= KeptLocks;
            known.AcquireLock.Upgradeable &= level >= UpgradeableLocks;
            known.AcquireLock.AtLeastUs = level >= LeastHolds ? known.AcquireLock.AtLeastUs : 0;
            known.AcquireLock.Run = level >= Jobs ? known.AcquireLock.Run : null;
        }
        else if (hasLaterQuotas && level < Quotas)
        {
            known.PutAccessPolicy.Policy.Quotas.Clear();
        }
        else if (hasLaterQuotas)
        {
            // An earlier version does not recognize job quotas and rejects the policy. To get the same rejection,
            // replace the quota kind with an undefined value.
            foreach (QuotaLimit limit in known.PutAccessPolicy.Policy.Quotas.SelectMany(quota => quota.Limits).Where(IsOfJobs))
                limit.Kind = (QuotaKind)int.MaxValue;
        }

        return known;
    }

    /// <summary>Returns whether a command is a transaction of a size that only rollouts can have.</summary>
    internal static bool IsLargeTransaction(Command command) => command.Transaction is { } transaction
        && transaction.Compares.Count + transaction.Then.Count + transaction.Else.Count > Limits.TransactionOperationsMax;

    private static int Required(JobChange change) => change switch
    {
        JobChange.Rerun => JobReruns,
        JobChange.StopRun or JobChange.DismissFailure => JobFailures,
        JobChange.CancelWaiting => JobCancellation,
        JobChange.RunWithArgument => JobRunRequests,
        _ => Jobs,
    };

    private static bool HasFailureDetails(Command command) => command.ReleaseLock?.Result is { ExceptionType.Length: > 0 } or { StackTrace.Length: > 0 }
        || (command.PutJob?.Report ?? command.AcquireLock?.Run?.Report) is { LostDueUnixMs.Count: > 0 };

    private static Command WithoutFailureDetails(Command command)
    {
        Command known = command.Clone();
        if (known.ReleaseLock?.Result is { } result)
            result.ExceptionType = result.StackTrace = "";
        (known.PutJob?.Report ?? known.AcquireLock?.Run?.Report)?.LostDueUnixMs.Clear();
        return known;
    }

    private static bool RestrictsReports(Command command) => command.PutAccessPolicy?.Policy is { } policy
        && policy.Roles.Any(role => role.Grants.Any(grant => grant.Labels.Count > 0 || grant.Permissions.Contains(Permission.Report)));

    // An earlier version ignores labels and rejects the unknown permission. An undefined value gets the same rejection.
    private static Command WithoutReportGrants(Command command)
    {
        Command known = command.Clone();
        foreach (AccessGrant grant in known.PutAccessPolicy.Policy.Roles.SelectMany(role => role.Grants))
        {
            grant.Labels.Clear();
            if (grant.Permissions.Contains(Permission.Report))
                grant.Permissions.Add((Permission)int.MaxValue);
        }

        return known;
    }

    private static bool HasQuotas(Command command) => command.PutAccessPolicy is { Policy.Quotas.Count: > 0 };

    private static bool HasQuotasOfJobs(Command command) =>
        HasQuotas(command) && command.PutAccessPolicy.Policy.Quotas.Any(quota => quota.Limits.Any(IsOfJobs));

    private static bool IsOfJobs(QuotaLimit limit) => limit.Kind == QuotaKind.Jobs;
}
