using System.ComponentModel;
using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The feature levels that this version can apply (rule 25). A group's level is replicated and determines how entries
/// are applied, so replicas of different versions never apply an entry differently.
/// </summary>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class FeatureLevels
{
    /// <summary>Sessions, all kinds of grants, configuration with history, and raising the feature level.</summary>
    public const int First = 1;

    /// <summary>
    /// The log carries state hashes, and a replica with a different hash quarantines itself (rule 9).
    /// </summary>
    public const int StateHashInLog = 2;

    /// <summary>
    /// A restored group grants nothing during a grace period, whose end is stored in snapshots (rule 19).
    /// </summary>
    public const int GrantsHeldBack = 3;

    /// <summary>A semaphore's limit can be changed while it is in use.</summary>
    public const int LimitChanges = 4;

    /// <summary>A session can cache an unused lock until another session requests it.</summary>
    public const int KeptLocks = 5;

    /// <summary>One reader of a lock can hold the right to upgrade.</summary>
    public const int UpgradeableLocks = 6;

    /// <summary>
    /// Access control, which consists of a policy that is checked for every entry and read, access tokens and the audit
    /// log.
    /// </summary>
    public const int AccessRights = 7;

    /// <summary>An access policy can have quotas, and each key records its writer.</summary>
    public const int Quotas = 8;

    /// <summary>Each of a session's holds on one name is released, canceled and downgraded independently.</summary>
    public const int HoldsApart = 9;

    /// <summary>
    /// A command that releases something is never rejected because the session has too many open requests.
    /// </summary>
    public const int ReleasesAlwaysPass = 10;

    /// <summary>
    /// The state hash uses an incrementally maintained hash of each session's results instead of the results
    /// themselves.
    /// </summary>
    public const int ResultsHashedAsStored = 10;

    /// <summary>Each of a session's holds on one name has its own maximum hold time.</summary>
    public const int HoldTimesApart = 10;

    /// <summary>Without an access policy, administration can be restricted to operators.</summary>
    public const int OperatorsAdminister = 10;

    /// <summary>The audit log distinguishes the operator from other identities with the same name.</summary>
    public const int OperatorsToldApart = 10;

    /// <summary>A lock can have a minimum hold time, which applies regardless of what happens to its holder.</summary>
    public const int LeastHolds = 10;

    /// <summary>Pending lease renewals are batched with session keep-alives.</summary>
    public const int LeasesKeptAlive = 10;

    /// <summary>Scheduled jobs and the locks for their runs.</summary>
    public const int Jobs = 10;

    /// <summary>An operator can end the grace period of a restored group early.</summary>
    public const int HoldBackEnds = 10;

    /// <summary>
    /// A settings rollout has the same permissions as its settings, and silos know which of those settings are secret.
    /// </summary>
    public const int Releases = 10;

    /// <summary>
    /// Entries carry the wall-clock time of their proposal, which is recorded with settings, grants, forced releases
    /// and audit records. The audit log is kept even without an access policy, and past grants are recorded.
    /// </summary>
    public const int TimesOfDay = 10;

    /// <summary>The database stores entries that were written together in one row.</summary>
    public const int LogBatches = 10;

    /// <summary>
    /// Other requests can pass a waiting request for several resources, which therefore causes no deadlock (rule 20).
    /// </summary>
    public const int YieldingReservations = 11;

    /// <summary>The highest level that this version supports.</summary>
    public const int Known = YieldingReservations;

    /// <summary>
    /// The highest level that the previous release supports. That release can serve a group up to this level, on a
    /// database without schema migrations of a higher level.
    /// </summary>
    public const int KnownBefore = ReleasesAlwaysPass;

    /// <summary>Returns the lowest level at which a group can apply an operation.</summary>
    public static int Required(Command.OperationOneofCase operation) => operation switch
    {
        Command.OperationOneofCase.CheckState => StateHashInLog,
        Command.OperationOneofCase.SetSemaphoreLimit => LimitChanges,
        Command.OperationOneofCase.PutAccessPolicy or Command.OperationOneofCase.CreateAccessToken
            or Command.OperationOneofCase.EndAccessToken => AccessRights,
        Command.OperationOneofCase.PutJob or Command.OperationOneofCase.ChangeJob => Jobs,
        Command.OperationOneofCase.EndHoldBack => HoldBackEnds,
        _ => First,
    };

    /// <summary>
    /// Returns the level that a command requires. It is higher than the operation's level if the command uses a newer
    /// field that cannot be ignored.
    /// </summary>
    public static int Required(Command command)
    {
        ArgumentNullException.ThrowIfNull(command);
        return command.AcquireLock is { AtLeastUs: > 0 } ? LeastHolds
            : command.AcquireLock is { Run: not null } ? Jobs
            : command.AcquireLock is { Upgradeable: true } ? UpgradeableLocks
            : HasQuotasOfJobs(command) ? Jobs
            : HasQuotas(command) ? Quotas
            : Required(command.OperationCase);
    }

    /// <summary>Returns the message for a replica that stopped because it does not support the group's level.</summary>
    internal static string Unsupported(int level, int supported) =>
        $"The group is at feature level {level}, but this version supports only level {supported}. Upgrade this server.";

    /// <summary>
    /// Returns a command as a version at the given level would read it. Such a version treats newer fields as unknown.
    /// </summary>
    internal static Command AsReadAt(int level, Command command)
    {
        bool isKnown = Required(command.OperationCase) <= level;
        bool isIdentified = level < AccessRights && command.Identity is not null;
        bool hasLaterQuotas = (level < Quotas && HasQuotas(command)) || (level < Jobs && HasQuotasOfJobs(command));
        // Remove even invalid newer fields, because earlier versions do not see them and would not reject the command.
        bool hasLaterField = (command.ReleaseLock is { Result: not null } && level < Jobs) || (command.AcquireLock is { } acquire
            && ((acquire.Kept && level < KeptLocks) || (acquire.Upgradeable && level < UpgradeableLocks)
                || (acquire.AtLeastUs != 0 && level < LeastHolds) || (acquire.Run is not null && level < Jobs)));
        if (isKnown && !hasLaterField && !isIdentified && !hasLaterQuotas)
            return command;
        Command known = command.Clone();
        if (isIdentified)
            known.Identity = null;
        if (!isKnown)
        {
            known.ClearOperation();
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
            // An earlier version does not know this quota kind and rejects the policy, so substitute an unknown kind.
            foreach (QuotaLimit limit in known.PutAccessPolicy.Policy.Quotas.SelectMany(quota => quota.Limits).Where(IsOfJobs))
                limit.Kind = (QuotaKind)int.MaxValue;
        }
        return known;
    }

    private static bool HasQuotas(Command command) => command.PutAccessPolicy is { Policy.Quotas.Count: > 0 };

    private static bool HasQuotasOfJobs(Command command) =>
        HasQuotas(command) && command.PutAccessPolicy.Policy.Quotas.Any(quota => quota.Limits.Any(IsOfJobs));

    private static bool IsOfJobs(QuotaLimit limit) => limit.Kind == QuotaKind.Jobs;
}
