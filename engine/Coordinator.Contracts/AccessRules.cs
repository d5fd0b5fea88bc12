using Google.Protobuf.Collections;

namespace Coordinator.Contracts;

/// <summary>The part of <see cref="CommandRules"/> that is about the access policy and tokens.</summary>
public static class AccessRules
{
    /// <summary>Most roles of a policy, and most bindings.</summary>
    public const int RolesMax = 1000;

    /// <summary>Most grants of all roles together.</summary>
    public const int GrantsMax = 10_000;

    /// <summary>Most identities and groups of all bindings together.</summary>
    public const int BoundMax = 100_000;

    /// <summary>Most changes that the audit log keeps.</summary>
    public const int AuditKeptMax = 1_000_000;

    /// <summary>Of an access token that ends by itself.</summary>
    public static readonly TimeSpan TokenLifeMax = TimeSpan.FromDays(3660);

    /// <summary>Of a token's SHA-256 hash.</summary>
    public const int HashBytes = 32;

    /// <summary>The end of the year 9999: later times can't be written as a date.</summary>
    public const long UnixMsMax = 253_402_300_799_999;

    /// <summary>Most groups that an identity is in, as a silo tells them.</summary>
    public const int GroupsMax = 256;

    private const string OperatorsName = "operator";

    /// <summary>
    /// How records call somebody. Whoever gives out names may give the operator's to somebody else, who is not to be taken for the operator.
    /// </summary>
    public static string RecordedName(Identity who)
    {
        ArgumentNullException.ThrowIfNull(who);
        return who is { Name: OperatorsName, Operator: false } ? $"{OperatorsName} (by name alone)" : who.Name;
    }

    /// <summary>Null when the policy can be taken; otherwise why not.</summary>
    public static (ErrorCode Code, string Message)? Check(AccessPolicy? policy)
    {
        if (policy is null)
            return Invalid("The access policy is missing.");
        if (policy.Version < 0)
            return Invalid("The version of an access policy may not be negative.");
        if (policy.AuditKept is < 0 or > AuditKeptMax)
            return Invalid($"The audit log keeps 0 to {AuditKeptMax} changes, not {policy.AuditKept}.");
        if (policy.Roles.Count > RolesMax || policy.Bindings.Count > RolesMax)
            return Invalid($"An access policy has at most {RolesMax} roles and as many bindings.");
        if (policy.Roles.Sum(role => role.Grants.Count) > GrantsMax)
            return Invalid($"The roles of an access policy have at most {GrantsMax} grants together.");
        if (policy.Bindings.Sum(binding => binding.Identities.Count + binding.Groups.Count) > BoundMax)
            return Invalid($"The bindings of an access policy name at most {BoundMax} identities and groups together.");
        var names = new HashSet<string>(StringComparer.Ordinal);
        foreach (AccessRole role in policy.Roles)
        {
            if ((CheckText("role", role.Name) ?? CheckGrants(role)) is { } problem)
                return problem;
            if (!names.Add(role.Name))
                return Invalid($"The role \"{role.Name}\" is there twice.");
        }
        foreach (AccessBinding binding in policy.Bindings)
        {
            if (CheckBinding(binding, names) is { } problem)
                return problem;
        }
        return QuotaRules.Check(policy.Quotas);
    }

    internal static (ErrorCode, string)? Check(Identity? identity)
    {
        if (identity is null)
            return null;
        if (identity.Groups.Count > GroupsMax)
            return Invalid($"The identity \"{identity.Name}\" is in {identity.Groups.Count} groups; at most {GroupsMax} are looked at.");
        return CheckLabel("identity", identity.Name) ?? CheckLabel("address", identity.Address) ?? CheckAll("group", identity.Groups);
    }

    internal static (ErrorCode, string)? Check(CreateAccessToken create) =>
        create.Hash.Length != HashBytes ? Invalid($"A token's hash has {create.Hash.Length} bytes; it must have {HashBytes}.")
        : create.Groups.Count > GroupsMax ? Invalid($"A token gives at most {GroupsMax} groups.")
        : create.CreatedUnixMs < 0 || create.ExpiresUnixMs < 0 ? Invalid("The times of a token may not be negative.")
        : CheckText("identity", create.Identity) ?? CheckAll("group", create.Groups) ?? CheckLabel("note", create.Note);

    /// <summary>Not for apply: tokens with such times may be in logs.</summary>
    internal static (ErrorCode, string)? CheckTimes(CreateAccessToken? create) =>
        Math.Max(create?.CreatedUnixMs ?? 0, create?.ExpiresUnixMs ?? 0) > UnixMsMax ? Invalid("The times of a token end with the year 9999.") : null;

    private static (ErrorCode, string)? CheckGrants(AccessRole role)
    {
        foreach (AccessGrant grant in role.Grants)
        {
            if (grant.Permissions.Count == 0)
                return Invalid($"A grant of the role \"{role.Name}\" has no permission.");
            if (grant.Permissions.Any(permission => permission == Permission.None || !Enum.IsDefined(permission))
                || grant.Kinds.Any(kind => !Enum.IsDefined(kind)))
            {
                return Invalid($"A grant of the role \"{role.Name}\" has a permission or a kind that this version does not know.");
            }
            if (ResourceName.PrefixProblem(grant.Prefix) is { } problem)
                return (ErrorCode.InvalidName, $"A grant of the role \"{role.Name}\": {problem}");
        }
        return null;
    }

    private static (ErrorCode, string)? CheckBinding(AccessBinding binding, HashSet<string> roles)
    {
        if (!roles.Contains(binding.Role))
            return Invalid($"A binding gives the role \"{binding.Role}\", which the policy does not have.");
        if (binding.Identities.Count + binding.Groups.Count == 0 && !binding.Everybody)
            return Invalid($"A binding gives the role \"{binding.Role}\" to nobody.");
        return CheckAll("identity", binding.Identities) ?? CheckAll("group", binding.Groups);
    }

    internal static (ErrorCode, string)? CheckAll(string field, RepeatedField<string> texts)
    {
        foreach (string text in texts)
        {
            if (CheckText(field, text) is { } problem)
                return problem;
        }
        return null;
    }

    private static (ErrorCode, string)? CheckText(string field, string text) =>
        text.Length == 0 ? Invalid($"The name of a {field} is empty.") : CheckLabel(field, text);

    private static (ErrorCode, string)? CheckLabel(string field, string text) =>
        ResourceName.LabelProblem(text) is { } problem ? Invalid($"{field}: {problem}") : null;

    internal static (ErrorCode, string) Invalid(string message) => (ErrorCode.InvalidRequest, message);
}
