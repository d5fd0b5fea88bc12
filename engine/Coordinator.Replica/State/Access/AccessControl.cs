using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// The group's access policy, and what it lets whom do. Invariant: the answer depends on the policy and on who asks alone,
/// never on a clock, a token or a key, so that all replicas give the same one (rule 28).
/// </summary>
/// <param name="operatorsAdminister">See <see cref="StateSettings.OperatorsAdminister"/>.</param>
/// <param name="featureLevel">The group's, at this place in the log; null: the highest that is known.</param>
internal sealed class AccessControl(bool operatorsAdminister = false, Func<int>? featureLevel = null)
{
    private const int PrincipalsMax = 10_000;
    private static readonly AccessKind[] Kinds = Enum.GetValues<AccessKind>();

    // Only ever asked for one at hand, never walked.
    private readonly Dictionary<string, Principal> _principals = new(StringComparer.Ordinal);

    // Of each name the one that asked last: it has the same groups nearly always, and is found without making a key.
    private readonly Dictionary<string, Principal> _latest = new(StringComparer.Ordinal);

    /// <summary>Replaced as a whole, never changed.</summary>
    public AccessPolicy Policy { get; private set; } = new();

    public bool IsEnabled => Policy.Enabled;

    /// <summary>Of <see cref="Policy"/>.</summary>
    public PolicyIndex Index { get; private set; } = new(new AccessPolicy());

    public void Replace(AccessPolicy policy) => (Policy, Index) = (policy, new PolicyIndex(policy));

    /// <param name="identity">Null: an earlier program, which asks nobody.</param>
    public Principal PrincipalOf(Identity? identity) =>
        identity is null ? PrincipalOf("", [], isOperator: false) : PrincipalOf(identity.Name, identity.Groups, identity.Operator);

    public Principal PrincipalOf(string name, IReadOnlyList<string> groups, bool isOperator)
    {
        if (_latest.TryGetValue(name, out Principal? latest) && latest.Is(groups, isOperator))
            return latest;
        return _latest[name] = Find(name, groups, isOperator);
    }

    private Principal Find(string name, IReadOnlyList<string> groups, bool isOperator)
    {
        // Names have no control characters, so no two principals have one key.
        string key = groups.Count == 0 && !isOperator ? name : $"{(isOperator ? "\n" : "")}{name}\n{string.Join('\n', groups)}";
        if (_principals.TryGetValue(key, out Principal? known))
            return known;
        // Whoever owns something keeps his own instance; this only saves making it again.
        if (_principals.Count >= PrincipalsMax)
        {
            _principals.Clear();
            _latest.Clear();
        }
        var principal = new Principal(name, [.. groups], isOperator);
        _principals.Add(key, principal);
        return principal;
    }

    /// <summary>Whether all names that begin so are granted; a whole name is a prefix of itself.</summary>
    public bool Allows(Principal who, Permission permission, AccessKind kind, string prefix)
    {
        if (!IsEnabled || who.IsOperator)
            return true;
        // Whoever may write settings may release them.
        if (kind == AccessKind.Config && (featureLevel?.Invoke() ?? FeatureLevels.Known) >= FeatureLevels.Releases)
            prefix = ReleaseNames.SettingsOf(prefix);
        foreach (AccessGrant grant in who.GrantsOf(Index))
        {
            if (Has(grant, permission) && (grant.Kinds.Count == 0 || grant.Kinds.Contains(kind)) && Covers(grant, prefix))
                return true;
        }
        return false;
    }

    public bool Allows(Principal who, Permission permission, HoldingKind kind, string prefix) =>
        Allows(who, permission, KindOf(kind), prefix);

    /// <summary>Whether it is granted for any name at all.</summary>
    public bool AllowsSomewhere(Principal who, Permission permission) =>
        !IsEnabled || who.IsOperator || who.GrantsOf(Index).Exists(grant => Has(grant, permission));

    /// <summary>Whether somebody may administer, with a policy or without.</summary>
    public bool MayAdminister(Identity? who) => IsEnabled
        ? AllowsSomewhere(PrincipalOf(who), Permission.Administer)
        : !operatorsAdminister || who is not { Admitted: true };

    /// <summary>Whether it is granted by its own name, for all names of all kinds; by one grant or by several.</summary>
    public bool AllowsEverywhere(Principal who, Permission permission) => !IsEnabled || who.IsOperator
        || Array.TrueForAll(Kinds, kind => who.GrantsOf(Index).Exists(grant => grant.Permissions.Contains(permission)
            && grant.Prefix.Length == 0 && (grant.Kinds.Count == 0 || grant.Kinds.Contains(kind))));

    /// <summary>
    /// The client asks for all but plain reads in a session. Strangers have one only to hold something, or to write: those who may
    /// only look could otherwise take all the sessions that there can be.
    /// </summary>
    public bool MayHaveSession(Principal who) => !IsEnabled || who.IsOperator || (who.Name.Length > 0 && who.GrantsOf(Index).Count > 0)
        || AllowsSomewhere(who, Permission.Hold) || AllowsSomewhere(who, Permission.Write);

    /// <summary>An operator's is no one's who is only called so.</summary>
    public bool IsOwn(Principal owner, Identity? who) =>
        !IsEnabled || who is { Operator: true } || (who is not null && who.Name == owner.Name && !owner.IsOperator);

    private static bool Covers(AccessGrant grant, string prefix) => prefix.StartsWith(grant.Prefix, StringComparison.Ordinal);

    private static bool Has(AccessGrant grant, Permission permission) =>
        grant.Permissions.Contains(permission) || (permission == Permission.Observe && grant.Permissions.Contains(Permission.Hold));

    private static AccessKind KindOf(HoldingKind kind) => kind switch
    {
        HoldingKind.Lock => AccessKind.Lock,
        HoldingKind.Semaphore => AccessKind.Semaphore,
        HoldingKind.Election => AccessKind.Election,
        _ => AccessKind.Lease,
    };
}
