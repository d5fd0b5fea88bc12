using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>The quota limits of an identity or a name prefix.</summary>
/// <remarks>
/// For each kind, a quota that names the identity takes precedence over the quotas of its groups, which take precedence
/// over the quotas for all callers. Among quotas of equal precedence, the highest limit applies.
/// </remarks>
internal sealed class QuotaLimits
{
    public static readonly QuotaKind[] Kinds = Enum.GetValues<QuotaKind>();

    private readonly long?[] _limits = new long?[Kinds.Length];

    private QuotaLimits()
    {
    }

    /// <summary>The limit for a kind, or <see langword="null"/> if there is none.</summary>
    public long? this[QuotaKind kind] => _limits[(int)kind];

    public static QuotaLimits OfPrefix(AccessQuota quota)
    {
        var limits = new QuotaLimits();
        limits.Take([quota]);
        return limits;
    }

    public static QuotaLimits OfIdentity(IEnumerable<AccessQuota> named, IEnumerable<AccessQuota> ofGroups, IEnumerable<AccessQuota> ofEverybody)
    {
        var limits = new QuotaLimits();
        limits.Take(named);
        limits.Take(ofGroups);
        limits.Take(ofEverybody);
        return limits;
    }

    /// <summary>
    /// Takes the highest limit of each kind from <paramref name="quotas"/>, but only for the kinds that do not have a
    /// limit yet.
    /// </summary>
    private void Take(IEnumerable<AccessQuota> quotas)
    {
        foreach (IGrouping<QuotaKind, QuotaLimit> alike in quotas.SelectMany(quota => quota.Limits).ToLookup(limit => limit.Kind))
            _limits[(int)alike.Key] ??= alike.Max(limit => limit.Limit);
    }
}
