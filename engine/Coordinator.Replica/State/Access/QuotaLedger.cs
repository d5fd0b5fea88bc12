using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// What there is of all that quotas bound. Invariant: a thing is counted where it begins and where it ends, and nowhere else, so that
/// counting all anew comes to the same. As long as the policy has no quota nothing is counted.
/// </summary>
internal sealed class QuotaLedger
{
    private readonly Dictionary<string, QuotaCount> _prefixes = new(StringComparer.Ordinal);
    private readonly Dictionary<string, QuotaCount>.AlternateLookup<ReadOnlySpan<char>> _prefixesBySpan;
    private readonly List<(QuotaCount Use, QuotaKind Kind, long Amount)> _steps = [];
    private SortedBlocks<string, QuotaCount, OrdinalOrder> _identities = new();
    private AccessPolicy _policy = new();
    private PolicyIndex _index = new(new AccessPolicy());

    /// <summary>Of the prefixes, each once, the shortest first: a name costs a look-up for each.</summary>
    private int[] _lengths = [];
    private bool _isTrying;

    public QuotaLedger() => _prefixesBySpan = _prefixes.GetAlternateLookup<ReadOnlySpan<char>>();

    /// <summary>Those that have anything.</summary>
    public SortedBlocks<string, QuotaCount, OrdinalOrder> Identities => _identities;

    /// <summary>In the order of the policy.</summary>
    public IEnumerable<QuotaCount> Prefixes => _policy.Quotas.Where(quota => quota.HasPrefix).Select(quota => _prefixes[quota.Prefix]);

    /// <summary>Whether there is anything that this one could exceed. An operator has no quota.</summary>
    /// <param name="caller">Null: nobody was asked who he is.</param>
    public bool Binds(Principal? caller) => IsCounting && _policy.Enabled && caller is { IsOperator: false };

    private bool IsCounting => _policy.Quotas.Count > 0;

    /// <summary>Counts all that there is, for the policy that the state has now.</summary>
    public void Restart(CoordinationState state)
    {
        (_policy, _index) = (state.Access.Policy, state.Access.Index);
        _identities = new SortedBlocks<string, QuotaCount, OrdinalOrder>();
        _prefixes.Clear();
        foreach (AccessQuota quota in _policy.Quotas.Where(quota => quota.HasPrefix))
            _prefixes.Add(quota.Prefix, new QuotaCount("", quota.Prefix, QuotaLimits.OfPrefix(quota)));
        _lengths = [.. _prefixes.Keys.Select(prefix => prefix.Length).Distinct().Order()];
        if (!IsCounting)
            return;
        foreach (Session session in state.Sessions.ById.All())
            CountSession(session.Owner, 1);
        foreach (Claim claim in state.Holdings.Claims())
            Count(claim, 1);
        SortedBlocks<string, ConfigRecord, OrdinalOrder>.Cursor records = state.Config.Records.All();
        while (records.MoveNext())
            Count(records.Key, records.Current, 1);
        foreach (Job job in state.Jobs.ByName.All())
            Count(job, 1);
    }

    /// <param name="times">1: it begins; -1: it ends.</param>
    public void CountSession(Principal owner, int times)
    {
        if (IsCounting)
            Add(IdentityOf(owner), name: null, QuotaKind.Sessions, times);
    }

    /// <inheritdoc cref="CountSession"/>
    public void Count(Claim claim, int times)
    {
        foreach (ClaimPart part in claim.Parts)
            Count(part, !claim.IsHolding, times);
    }

    /// <summary>An upgrade that waits has its holding already, and counts for nothing more.</summary>
    /// <inheritdoc cref="CountSession"/>
    public void Count(ClaimPart part, bool waits, int times)
    {
        if (!IsCounting || (waits && part.Claim.IsUpgrade))
            return;
        Claim claim = part.Claim;
        string? identity = IdentityOf(claim.Session?.Owner ?? claim.Lease!.Owner);
        if (waits)
            Add(identity, part.Resource.Name, QuotaKind.Waiters, times);
        Add(identity, part.Resource.Name, QuotaKind.Holdings, times);
    }

    /// <inheritdoc cref="CountSession"/>
    public void Count(string key, ConfigRecord record, int times)
    {
        if (!IsCounting)
            return;
        Add(record.Writer, key, QuotaKind.Keys, times);
        Add(record.Writer, key, QuotaKind.Bytes, times * record.SizeWith(key));
    }

    /// <inheritdoc cref="CountSession"/>
    public void Count(Job job, int times)
    {
        if (IsCounting)
            Add(job.Owner, job.Name, QuotaKind.Jobs, times);
    }

    /// <summary>The session is another one's from now on, with all that it has.</summary>
    public void ChangeOwner(Session session, Principal owner)
    {
        bool moves = IsCounting && IdentityOf(owner) != IdentityOf(session.Owner);
        if (moves)
            CountAllOf(session, -1);
        session.Owner = owner;
        if (moves)
            CountAllOf(session, 1);
    }

    /// <summary>The first quota that would be exceeded by what is counted in <paramref name="count"/>; null: none. Nothing stays counted.</summary>
    /// <param name="owner">Whose it will be. Whether whoever asks has quotas, <see cref="Binds"/> says.</param>
    public ExceededQuota? FindExceeded(Principal owner, Action<QuotaLedger> count)
    {
        _isTrying = true;
        count(this);
        _isTrying = false;
        long[] after = [.. _steps.Select(step => step.Use[step.Kind])];
        foreach ((QuotaCount use, QuotaKind kind, long amount) in _steps)
            use[kind] -= amount;
        ExceededQuota? exceeded = null;
        for (int i = 0; i < after.Length && exceeded is null; i++)
        {
            // Whoever has more than he may since a quota was lowered may still have less.
            (QuotaCount use, QuotaKind kind, _) = _steps[i];
            if (after[i] > use[kind] && (use.Limits ?? owner.LimitsOf(_index))[kind] is { } limit && after[i] > limit)
                exceeded = Describe(use, kind, limit);
        }
        foreach ((QuotaCount use, _, _) in _steps)
            ForgetIfNothing(use);
        _steps.Clear();
        return exceeded;
    }

    /// <summary>Of an operator, who has no quota, nothing is counted.</summary>
    public QuotaCount UseOf(Principal owner) =>
        !owner.IsOperator && _identities.TryGet(owner.Name, out QuotaCount? use) ? use : new QuotaCount(owner.Name);

    /// <summary>Null: all is counted as it is. Costs a walk over everything.</summary>
    public string? FindDrift(CoordinationState state)
    {
        var anew = new QuotaLedger();
        anew.Restart(state);
        (string counted, string there) = (ToString(), anew.ToString());
        return counted == there ? null : $"Quotas count\n{counted}and there is\n{there}";
    }

    public override string ToString()
    {
        var text = new System.Text.StringBuilder();
        foreach (QuotaCount use in _identities.All())
            text.Append(use).Append('\n');
        foreach (QuotaCount use in Prefixes)
            text.Append(use).Append('\n');
        return text.ToString();
    }

    /// <summary>Null: an operator's, who has no quota.</summary>
    private static string? IdentityOf(Principal owner) => owner.IsOperator ? null : owner.Name;

    private static ExceededQuota Describe(QuotaCount use, QuotaKind kind, long limit)
    {
        var exceeded = new ExceededQuota { Kind = kind, Limit = limit, Identity = use.Identity };
        if (use.Prefix is { } prefix)
            exceeded.Prefix = prefix;
        return exceeded;
    }

    private void CountAllOf(Session session, int times)
    {
        CountSession(session.Owner, times);
        foreach (Claim claim in session.Waits.Concat(session.Holdings))
            Count(claim, times);
    }

    private void Add(string? identity, string? name, QuotaKind kind, long amount)
    {
        if (identity is not null)
            Add(UseOf(identity), kind, amount);
        for (int i = 0; i < _lengths.Length && _lengths[i] <= name?.Length; i++)
        {
            if (_prefixesBySpan.TryGetValue(name.AsSpan(0, _lengths[i]), out QuotaCount? use))
                Add(use, kind, amount);
        }
    }

    private void Add(QuotaCount use, QuotaKind kind, long amount)
    {
        use[kind] += amount;
        if (_isTrying)
            _steps.Add((use, kind, amount));
        else
            ForgetIfNothing(use);
    }

    private QuotaCount UseOf(string identity)
    {
        if (!_identities.TryGet(identity, out QuotaCount? use))
            _identities.Add(identity, use = new QuotaCount(identity));
        return use;
    }

    private void ForgetIfNothing(QuotaCount use)
    {
        if (use.Prefix is null && use.IsNothing)
            _identities.Remove(use.Identity);
    }
}
