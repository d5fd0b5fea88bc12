using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// A simple reference implementation of an access policy, following docs/operations/security.md and independent of the
/// product's implementation.
/// </summary>
internal sealed class AccessPolicyModel(AccessPolicy policy)
{
    /// <summary>The disabled policy, which requires no authentication.</summary>
    public static readonly AccessPolicyModel None = new(new AccessPolicy());

    public AccessPolicy Source => policy;

    /// <summary>
    /// Returns whether an identity has the permission for every resource of the given kind whose name starts with the
    /// prefix.
    /// </summary>
    public bool Allows(Identity who, Permission permission, AccessKind kind, string prefix) => IsFree(who) || GrantsOf(who).Any(grant =>
        (grant.Permissions.Contains(permission) || (permission == Permission.Observe && grant.Permissions.Contains(Permission.Hold)))
        && Covers(grant, kind, prefix));

    public bool Allows(Identity who, Permission permission, HoldingKind kind, string prefix) => Allows(who, permission, KindOf(kind), prefix);

    /// <summary>Returns whether an identity has a permission for at least one name.</summary>
    public bool AllowsAny(Identity who, Permission permission) =>
        IsFree(who) || GrantsOf(who).Any(grant => grant.Permissions.Contains(permission));

    /// <summary>
    /// Returns whether an identity can observe every resource of every kind. Such an identity can also see sessions and
    /// forced releases.
    /// </summary>
    public bool CanObserveAll(Identity who) => IsFree(who) || Enum.GetValues<AccessKind>().All(kind =>
        GrantsOf(who).Any(grant => grant.Permissions.Contains(Permission.Observe) && Covers(grant, kind, "")));

    /// <summary>
    /// Returns whether an identity is allowed to have a session. A named identity needs at least one permission. An
    /// anonymous caller needs the hold or write permission.
    /// </summary>
    public bool CanCreateSession(Identity who) => IsFree(who) || (who.Name.Length > 0
        ? GrantsOf(who).Any()
        : AllowsAny(who, Permission.Hold) || AllowsAny(who, Permission.Write));

    public bool IsOwn(Identity owner, Identity who) => IsFree(who) || (owner.Name == who.Name && !owner.Operator);

    private bool IsFree(Identity who) => who.Operator || !policy.Enabled;

    private IEnumerable<AccessGrant> GrantsOf(Identity who) => policy.Bindings
        .Where(binding => binding.Everybody || (who.Name.Length > 0
            && (binding.Identities.Contains(who.Name) || binding.Groups.Intersect(who.Groups).Any())))
        .SelectMany(binding => policy.Roles.Single(role => role.Name == binding.Role).Grants);

    private static bool Covers(AccessGrant grant, AccessKind kind, string prefix) =>
        (grant.Kinds.Count == 0 || grant.Kinds.Contains(kind)) && prefix.StartsWith(grant.Prefix, StringComparison.Ordinal);

    private static AccessKind KindOf(HoldingKind kind) => Enum.Parse<AccessKind>(kind.ToString());
}
