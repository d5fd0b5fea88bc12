using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// What a program can apply (rule 25). A group's own level is replicated and gates what apply may do, so that replicas
/// of two versions never apply one entry differently.
/// </summary>
public static class FeatureLevels
{
    /// <summary>Sessions, holdings of all kinds, configuration with its history, and the raising of the level itself.</summary>
    public const int First = 1;

    /// <summary>The log carries hashes of the state, and a replica that differs takes itself out (rule 9).</summary>
    public const int StateHashInLog = 2;

    /// <summary>A group that was restored grants nothing for a while; its snapshots say until when (rule 19).</summary>
    public const int GrantsHeldBack = 3;

    /// <summary>A semaphore's limit can be changed while it is in use.</summary>
    public const int LimitChanges = 4;

    /// <summary>A session may keep a lock that it does not use, until another one wants it.</summary>
    public const int KeptLocks = 5;

    /// <summary>One of a lock's readers may be granted the right to upgrade.</summary>
    public const int UpgradeableLocks = 6;

    /// <summary>Rights: an access policy that is checked at each entry and each answer, tokens, and the audit log.</summary>
    public const int AccessRights = 7;

    /// <summary>An access policy may have quotas, and a key remembers who has written it.</summary>
    public const int Quotas = 8;

    /// <summary>Each of a session's holds of one name is released, cancelled and downgraded by itself.</summary>
    public const int HoldsApart = 9;

    /// <summary>What gives something back is never refused because a session has too much open.</summary>
    public const int ReleasesAlwaysPass = 10;

    /// <summary>The hash of a state has one of each session's results in it, which is kept up to date, in the place of the results.</summary>
    public const int ResultsHashedAsStored = 10;

    /// <summary>Each of a session's holds of one name ends by its own maximum, and none by another's.</summary>
    public const int HoldTimesApart = 10;

    /// <summary>Without an access policy, administration can be the operators' alone.</summary>
    public const int OperatorsAdminister = 10;

    /// <summary>In the audit log nobody but an operator is called as operators are.</summary>
    public const int OperatorsToldApart = 10;

    /// <summary>A lock may be held at least for a time, whatever becomes of its holder.</summary>
    public const int LeastHolds = 10;

    /// <summary>Leases whose renewals have waited are kept alive as sessions are.</summary>
    public const int LeasesKeptAlive = 10;

    /// <summary>Scheduled jobs, and locks that are taken for their runs.</summary>
    public const int Jobs = 10;

    /// <summary>An operator may let a restored group grant again at once.</summary>
    public const int HoldBackEnds = 10;

    /// <summary>Releases of settings belong to whoever the settings belong to, and silos know which of them are secret.</summary>
    public const int Releases = 10;

    /// <summary>
    /// Entries tell the time of day at which they were proposed, for people: settings, grants, forced releases and the audit log have it. The
    /// audit log is kept without an access policy too, and so is what was held.
    /// </summary>
    public const int TimesOfDay = 10;

    /// <summary>A database keeps entries that were written together in one row.</summary>
    public const int LogBatches = 10;

    /// <summary>
    /// Other requests can pass a waiting request for several resources, which therefore causes no deadlock (rule 20).
    /// </summary>
    public const int YieldingReservations = 11;

    /// <summary>The highest that this program knows.</summary>
    public const int Known = YieldingReservations;

    /// <summary>
    /// What the release before this one knows: it serves a group up to there, and a database that has taken no step of a
    /// higher level.
    /// </summary>
    public const int KnownBefore = ReleasesAlwaysPass;

    /// <summary>The level from which on a group applies the operation.</summary>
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

    /// <summary>As for its operation, or higher if a field of it came later and can't be left out.</summary>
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

    /// <summary>Why a replica whose program supports too low a level has stopped.</summary>
    internal static string Unsupported(int level, int supported) =>
        $"The group is at feature level {level}, this program supports {supported}: upgrade this silo.";

    /// <summary>The command as a program of that level reads it, to which what is later are unknown fields.</summary>
    internal static Command AsReadAt(int level, Command command)
    {
        bool isKnown = Required(command.OperationCase) <= level;
        bool isIdentified = level < AccessRights && command.Identity is not null;
        bool hasLaterQuotas = (level < Quotas && HasQuotas(command)) || (level < Jobs && HasQuotasOfJobs(command));
        // Also one that the rules refuse: to earlier programs there is nothing to refuse.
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
            // A kind that such a program does not know: it refuses the policy.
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
