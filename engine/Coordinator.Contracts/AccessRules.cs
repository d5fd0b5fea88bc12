using Google.Protobuf.Collections;

namespace Coordinator.Contracts;

/// <summary>The part of <see cref="CommandRules"/> that validates access policies and access tokens.</summary>
internal static class AccessRules
{
    /// <summary>
    /// The maximum number of roles in an access policy. The same limit applies to the number of role bindings.
    /// </summary>
    public const int RolesMax = 1000;

    /// <summary>The maximum total number of permission grants across all roles.</summary>
    public const int GrantsMax = 10_000;

    /// <summary>
    /// The maximum total number of identities and user groups that the role bindings of an access policy can list.
    /// </summary>
    public const int BoundMax = 100_000;

    /// <summary>The maximum number of changes that the audit log can retain.</summary>
    public const int AuditKeptMax = 1_000_000;

    /// <summary>The maximum lifetime of an access token that expires.</summary>
    public static readonly TimeSpan TokenLifeMax = TimeSpan.FromDays(3660);

    /// <summary>The length of a token's SHA-256 hash, in bytes.</summary>
    public const int HashBytes = 32;

    /// <summary>The end of the year 9999 in Unix milliseconds. Later times cannot be formatted as a date.</summary>
    public const long UnixMsMax = 253_402_300_799_999;

    /// <summary>The maximum number of user groups that one authenticated identity can belong to.</summary>
    public const int GroupsMax = 256;

    private const string OperatorsName = "operator";

    /// <summary>Returns the name under which a caller's identity is recorded, for example in the audit log.</summary>
    /// <remarks>
    /// An identity provider can issue the name "operator" to an ordinary user. Such a name gets a suffix, so that the
    /// user cannot be mistaken for the cluster's operator.
    /// </remarks>
    public static string RecordedName(Identity who)
    {
        ArgumentNullException.ThrowIfNull(who);
        return who is { Name: OperatorsName, Operator: false } ? $"{OperatorsName} (by name alone)" : who.Name;
    }

    /// <summary>Validates an access policy.</summary>
    /// <returns>The validation error, or <see langword="null"/> if the policy is valid.</returns>
    public static (ErrorCode Code, string Message)? Check(AccessPolicy? policy)
    {
        if (policy is null)
            return Invalid("The access policy is missing.");
        if (policy.Version < 0)
            return Invalid("The access policy version must not be negative.");
        if (policy.AuditKept is < 0 or > AuditKeptMax)
            return Invalid($"The audit log can retain 0 to {AuditKeptMax} changes, but the policy specifies {policy.AuditKept}.");
        if (policy.Roles.Count > RolesMax || policy.Bindings.Count > RolesMax)
            return Invalid($"An access policy can have at most {RolesMax} roles and {RolesMax} bindings.");
        if (policy.Roles.Sum(role => role.Grants.Count) > GrantsMax)
            return Invalid($"The roles of an access policy can have at most {GrantsMax} grants in total.");
        if (policy.Bindings.Sum(binding => binding.Identities.Count + binding.Groups.Count) > BoundMax)
            return Invalid($"The bindings of an access policy can list at most {BoundMax} identities and groups in total.");
        var names = new HashSet<string>(StringComparer.Ordinal);
        foreach (AccessRole role in policy.Roles)
        {
            if ((CheckText("role", role.Name) ?? CheckGrants(role)) is { } problem)
                return problem;
            if (!names.Add(role.Name))
                return Invalid($"The role \"{role.Name}\" is defined more than once.");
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
            return Invalid($"The identity \"{identity.Name}\" is a member of {identity.Groups.Count} groups, but the maximum is {GroupsMax}.");
        return CheckLabel("identity", identity.Name) ?? CheckLabel("address", identity.Address) ?? CheckAll("group", identity.Groups);
    }

    internal static (ErrorCode, string)? Check(CreateAccessToken create)
    {
        if (create.Hash.Length != HashBytes)
            return Invalid($"The token hash must be {HashBytes} bytes long, but is {create.Hash.Length}.");
        if (create.Groups.Count > GroupsMax)
            return Invalid($"An access token can have at most {GroupsMax} groups.");
        if (create.CreatedUnixMs < 0 || create.ExpiresUnixMs < 0)
            return Invalid("The creation and expiration times of an access token must not be negative.");

        return CheckText("identity", create.Identity) ?? CheckAll("group", create.Groups) ?? CheckLabel("note", create.Note);
    }

    /// <summary>
    /// Checks that the creation and expiration times of an access token are not later than <see cref="UnixMsMax"/>.
    /// </summary>
    /// <remarks>
    /// This check must not run when a log entry is applied, because existing logs can contain tokens with later times.
    /// </remarks>
    internal static (ErrorCode, string)? CheckTimes(CreateAccessToken? create) =>
        Math.Max(create?.CreatedUnixMs ?? 0, create?.ExpiresUnixMs ?? 0) > UnixMsMax
            ? Invalid("The creation and expiration times of an access token must not be later than the year 9999.")
            : null;

    private static (ErrorCode, string)? CheckGrants(AccessRole role)
    {
        foreach (AccessGrant grant in role.Grants)
        {
            if (grant.Permissions.Count == 0)
                return Invalid($"A grant of the role \"{role.Name}\" has no permissions.");
            if (grant.Permissions.Any(permission => permission == Permission.None || !Enum.IsDefined(permission))
                || grant.Kinds.Any(kind => !Enum.IsDefined(kind)))
            {
                return Invalid($"A grant of the role \"{role.Name}\" has a permission or a resource kind that this version does not support.");
            }
            if (ResourceName.PrefixProblem(grant.Prefix) is { } problem)
                return (ErrorCode.InvalidName, $"A grant of the role \"{role.Name}\" has an invalid prefix: {problem}");
            if (grant.Labels.Count > 0 && !grant.Permissions.Contains(Permission.Report))
                return Invalid($"A grant of the role \"{role.Name}\" has labels, which require the permission \"report\".");
            if (grant.Labels.Count > GroupsMax)
                return Invalid($"A grant of the role \"{role.Name}\" has {grant.Labels.Count} labels, but the maximum is {GroupsMax}.");
            if (CheckAll("label", grant.Labels) is { } labelProblem)
                return labelProblem;
        }
        return null;
    }

    private static (ErrorCode, string)? CheckBinding(AccessBinding binding, HashSet<string> roles)
    {
        if (!roles.Contains(binding.Role))
            return Invalid($"A binding refers to the role \"{binding.Role}\", which the policy does not define.");
        if (binding.Identities.Count + binding.Groups.Count == 0 && !binding.Everybody)
            return Invalid($"A binding for the role \"{binding.Role}\" has no identities or groups.");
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
        text.Length == 0 ? Invalid($"The {field} name must not be empty.") : CheckLabel(field, text);

    private static (ErrorCode, string)? CheckLabel(string field, string text) =>
        ResourceName.LabelProblem(text) is { } problem ? Invalid($"Invalid {field}: {problem}") : null;

    internal static (ErrorCode, string) Invalid(string message) => (ErrorCode.InvalidRequest, message);
}
