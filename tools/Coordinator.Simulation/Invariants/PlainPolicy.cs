using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>An access policy, read in the plainest way there is, as docs/access.md says it: a second opinion on the product's own.</summary>
internal sealed class PlainPolicy(AccessPolicy policy)
{
    /// <summary>Nobody is asked who it is.</summary>
    public static readonly PlainPolicy None = new(new AccessPolicy());

    public AccessPolicy Source => policy;

    /// <summary>Of all names of the kind that begin so.</summary>
    public bool May(Identity who, Permission permission, AccessKind kind, string prefix) => IsFree(who) || GrantsOf(who).Any(grant =>
        (grant.Permissions.Contains(permission) || (permission == Permission.Observe && grant.Permissions.Contains(Permission.Hold)))
        && Covers(grant, kind, prefix));

    public bool May(Identity who, Permission permission, HoldingKind kind, string prefix) => May(who, permission, KindOf(kind), prefix);

    /// <summary>Whatever the name.</summary>
    public bool MaySomewhere(Identity who, Permission permission) =>
        IsFree(who) || GrantsOf(who).Any(grant => grant.Permissions.Contains(permission));

    /// <summary>All names of all kinds: then sessions and forced releases may be seen too.</summary>
    public bool MayObserveAll(Identity who) => IsFree(who) || Enum.GetValues<AccessKind>().All(kind =>
        GrantsOf(who).Any(grant => grant.Permissions.Contains(Permission.Observe) && Covers(grant, kind, "")));

    /// <summary>Whoever may do anything, if it has a name; a stranger has to be allowed to hold or to write.</summary>
    public bool MayHaveSession(Identity who) => IsFree(who) || (who.Name.Length > 0
        ? GrantsOf(who).Any()
        : MaySomewhere(who, Permission.Hold) || MaySomewhere(who, Permission.Write));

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
