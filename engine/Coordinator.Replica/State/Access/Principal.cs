using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// Who asks, or owns a session or a lease. Never changed but for the grants and limits, which are looked up anew when the policy has
/// changed. One instance for each identity with its groups.
/// </summary>
internal sealed class Principal(string name, IReadOnlyList<string> groups, bool isOperator)
{
    private PolicyIndex? _policy;
    private List<AccessGrant> _grants = [];
    private QuotaLimits? _limits;

    /// <summary>Empty: nobody has said who it is.</summary>
    public string Name => name;

    public IReadOnlyList<string> Groups => groups;

    /// <summary>Of a silo: may do everything, whatever the policy says.</summary>
    public bool IsOperator => isOperator;

    /// <summary>Whether it is the one of its name with these groups.</summary>
    public bool Is(IReadOnlyList<string> otherGroups, bool isOtherOperator)
    {
        if (isOperator != isOtherOperator || groups.Count != otherGroups.Count)
            return false;
        for (int i = 0; i < groups.Count; i++)
        {
            if (groups[i] != otherGroups[i])
                return false;
        }
        return true;
    }

    /// <summary>
    /// Who owns what was this one's, now that <paramref name="who"/> has used it: still the same one, with the groups that it has now;
    /// or, if nobody had said who it was, whoever does.
    /// </summary>
    public Principal AfterUseBy(Principal who) => who.Name == name || (name.Length == 0 && !who.IsOperator) ? who : this;

    public List<AccessGrant> GrantsOf(PolicyIndex policy)
    {
        Follow(policy);
        return _grants;
    }

    public QuotaLimits LimitsOf(PolicyIndex policy)
    {
        Follow(policy);
        return _limits ??= policy.LimitsOf(name, groups);
    }

    private void Follow(PolicyIndex policy)
    {
        if (!ReferenceEquals(_policy, policy))
            (_grants, _limits, _policy) = (policy.GrantsOf(name, groups), null, policy);
    }
}
