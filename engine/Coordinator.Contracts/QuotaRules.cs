using Google.Protobuf.Collections;

namespace Coordinator.Contracts;

/// <summary>The part of <see cref="AccessRules"/> that validates quotas and describes quota errors.</summary>
internal static class QuotaRules
{
    /// <summary>The maximum number of quotas in a policy.</summary>
    public const int QuotasMax = 1000;

    /// <summary>
    /// Returns whether a kind of quota can be set for a name prefix. Session and watch quotas cannot, because sessions
    /// and watches have no names.
    /// </summary>
    public static bool CountsForPrefixes(QuotaKind kind) => kind is not (QuotaKind.Sessions or QuotaKind.Watches);

    /// <summary>
    /// Returns whether a request that exceeded a quota may succeed later without intervention. This is the case for
    /// quotas on sessions, grants and waiters, because other callers eventually release them.
    /// </summary>
    public static bool IsWorthWaiting(ExceededQuota? quota) =>
        quota is { Limit: > 0, Kind: QuotaKind.Sessions or QuotaKind.Holdings or QuotaKind.Waiters };

    /// <summary>Returns a message that states the quota, its limit, its scope and what the caller can do.</summary>
    public static string Describe(ExceededQuota quota)
    {
        ArgumentNullException.ThrowIfNull(quota);
        string whose = quota.HasPrefix ? quota.Prefix.Length > 0 ? $"names that start with \"{quota.Prefix}\"" : "all names"
            : quota.Identity.Length > 0 ? $"\"{quota.Identity}\""
            : "anonymous callers";
        string helps = quota.Limit == 0 ? "The access policy allows none, so waiting does not help" : quota.Kind switch
        {
            QuotaKind.Sessions => "End a session, or try again later",
            QuotaKind.Holdings => "Release a lock, or try again later",
            QuotaKind.Waiters => "Cancel a waiting request, or try again later",
            QuotaKind.Watches => "Close a watch, or raise the quota in the access policy",
            QuotaKind.Jobs => "Waiting does not help. Remove unused jobs, or raise the quota in the access policy",
            _ => "Waiting does not help. Delete keys, or raise the quota in the access policy",
        };
        return $"The request would exceed the quota of {quota.Limit} {NounOf(quota.Kind)} for {whose}. {helps}.";
    }

    internal static (ErrorCode, string)? Check(RepeatedField<AccessQuota> quotas)
    {
        if (quotas.Count > QuotasMax)
            return AccessRules.Invalid($"An access policy can have at most {QuotasMax} quotas.");
        if (quotas.Sum(quota => quota.Identities.Count + quota.Groups.Count) > AccessRules.BoundMax)
            return AccessRules.Invalid($"The quotas of an access policy can list at most {AccessRules.BoundMax} identities and groups in total.");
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
            return (ErrorCode.InvalidName, $"Invalid quota prefix: {problem}");
        if (quota.Identities.Count + quota.Groups.Count > 0 || quota.Everybody)
        {
            return AccessRules.Invalid(
                $"A quota applies either to identities or to a prefix, but not to both. The quota for the prefix \"{quota.Prefix}\" applies to all callers.");
        }
        return prefixes.Add(quota.Prefix) ? null : AccessRules.Invalid($"The prefix \"{quota.Prefix}\" has more than one quota.");
    }

    private static (ErrorCode, string)? CheckIdentities(AccessQuota quota) => quota.Identities.Count + quota.Groups.Count == 0 && !quota.Everybody
        ? AccessRules.Invalid("A quota must specify identities, groups, \"everybody\" or a prefix.")
        : AccessRules.CheckAll("identity", quota.Identities) ?? AccessRules.CheckAll("group", quota.Groups);

    private static (ErrorCode, string)? CheckLimits(AccessQuota quota)
    {
        if (quota.Limits.Count == 0)
            return AccessRules.Invalid("A quota must have at least one limit.");
        var kinds = new HashSet<QuotaKind>();
        foreach (QuotaLimit limit in quota.Limits)
        {
            if (!Enum.IsDefined(limit.Kind))
                return AccessRules.Invalid("A quota has a kind of limit that this version does not support.");
            if (limit.Limit < 0)
                return AccessRules.Invalid($"The quota of {NounOf(limit.Kind)} must not be negative, but is {limit.Limit}.");
            if (!kinds.Add(limit.Kind))
                return AccessRules.Invalid($"A quota has more than one limit for {NounOf(limit.Kind)}.");
            if (quota.HasPrefix && !CountsForPrefixes(limit.Kind))
                return AccessRules.Invalid($"A quota for a prefix cannot limit {NounOf(limit.Kind)}, because {NounOf(limit.Kind)} have no names.");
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
