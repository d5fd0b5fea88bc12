using Google.Protobuf.Collections;

namespace Coordinator.Contracts;

/// <summary>The part of <see cref="AccessRules"/> that is about quotas, and what one means for a person.</summary>
public static class QuotaRules
{
    /// <summary>Most quotas of a policy.</summary>
    public const int QuotasMax = 1000;

    /// <summary>Sessions and watches have no name of their own.</summary>
    public static bool CountsForPrefixes(QuotaKind kind) => kind is not (QuotaKind.Sessions or QuotaKind.Watches);

    /// <summary>Whether what is used up comes back without a decision of somebody: others let go, or their sessions end.</summary>
    public static bool IsWorthWaiting(ExceededQuota? quota) =>
        quota is { Limit: > 0, Kind: QuotaKind.Sessions or QuotaKind.Holdings or QuotaKind.Waiters };

    /// <summary>Which quota, its limit, whose it is, and what helps.</summary>
    public static string Describe(ExceededQuota quota)
    {
        ArgumentNullException.ThrowIfNull(quota);
        string whose = quota.HasPrefix ? quota.Prefix.Length > 0 ? $"names that begin with \"{quota.Prefix}\"" : "all names"
            : quota.Identity.Length > 0 ? $"\"{quota.Identity}\""
            : "callers who don't say who they are";
        string helps = quota.Limit == 0 ? "waiting does not help, as the access policy allows none" : quota.Kind switch
        {
            QuotaKind.Sessions => "end a session, or try again later",
            QuotaKind.Holdings => "release something, or try again later",
            QuotaKind.Waiters => "end a wait, or try again later",
            QuotaKind.Watches => "end a watch, or have the access policy allow more",
            QuotaKind.Jobs => "waiting does not help; remove jobs that nobody runs any more, or have the access policy allow more",
            _ => "waiting does not help; delete keys, or have the access policy allow more",
        };
        return $"The quota of {NounOf(quota.Kind)} for {whose} is {quota.Limit}, and this would exceed it: {helps}.";
    }

    internal static (ErrorCode, string)? Check(RepeatedField<AccessQuota> quotas)
    {
        if (quotas.Count > QuotasMax)
            return AccessRules.Invalid($"An access policy has at most {QuotasMax} quotas.");
        if (quotas.Sum(quota => quota.Identities.Count + quota.Groups.Count) > AccessRules.BoundMax)
            return AccessRules.Invalid($"The quotas of an access policy name at most {AccessRules.BoundMax} identities and groups together.");
        var prefixes = new HashSet<string>(StringComparer.Ordinal);
        foreach (AccessQuota quota in quotas)
        {
            if ((quota.HasPrefix ? CheckPrefix(quota, prefixes) : CheckIdentities(quota)) is { } problem)
                return problem;
            if (CheckLimits(quota) is { } wrong)
                return wrong;
        }
        return null;
    }

    private static (ErrorCode, string)? CheckPrefix(AccessQuota quota, HashSet<string> prefixes)
    {
        if (ResourceName.PrefixProblem(quota.Prefix) is { } problem)
            return (ErrorCode.InvalidName, $"A quota's prefix: {problem}");
        if (quota.Identities.Count + quota.Groups.Count > 0 || quota.Everybody)
            return AccessRules.Invalid($"A quota is for identities or for a prefix, not for both: \"{quota.Prefix}\" is for whoever uses its names.");
        return prefixes.Add(quota.Prefix) ? null : AccessRules.Invalid($"There are two quotas for the prefix \"{quota.Prefix}\".");
    }

    private static (ErrorCode, string)? CheckIdentities(AccessQuota quota) => quota.Identities.Count + quota.Groups.Count == 0 && !quota.Everybody
        ? AccessRules.Invalid("A quota is for nobody: it needs identities, groups, everybody or a prefix.")
        : AccessRules.CheckAll("identity", quota.Identities) ?? AccessRules.CheckAll("group", quota.Groups);

    private static (ErrorCode, string)? CheckLimits(AccessQuota quota)
    {
        if (quota.Limits.Count == 0)
            return AccessRules.Invalid("A quota has no limit.");
        var kinds = new HashSet<QuotaKind>();
        foreach (QuotaLimit limit in quota.Limits)
        {
            if (!Enum.IsDefined(limit.Kind))
                return AccessRules.Invalid("A quota is of a kind that this version does not know.");
            if (limit.Limit < 0)
                return AccessRules.Invalid($"A quota of {limit.Limit} {NounOf(limit.Kind)} is none: 0 is the least.");
            if (!kinds.Add(limit.Kind))
                return AccessRules.Invalid($"A quota has two limits of {NounOf(limit.Kind)}.");
            if (quota.HasPrefix && !CountsForPrefixes(limit.Kind))
                return AccessRules.Invalid($"A prefix has no quota of {NounOf(limit.Kind)}: those have no names.");
        }
        return null;
    }

    private static string NounOf(QuotaKind kind) => kind switch
    {
        QuotaKind.Sessions => "sessions",
        QuotaKind.Holdings => "holdings",
        QuotaKind.Waiters => "waiters",
        QuotaKind.Keys => "keys",
        QuotaKind.Bytes => "bytes of configuration",
        QuotaKind.Jobs => "jobs",
        _ => "watches",
    };
}
