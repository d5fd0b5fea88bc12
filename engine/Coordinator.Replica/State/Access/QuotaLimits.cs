using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>
/// What an identity may keep, or all names that begin alike. For an identity the quota counts that names it, then those of its
/// groups, then everybody's: for each kind by itself, and of several alike the highest.
/// </summary>
internal sealed class QuotaLimits
{
    public static readonly QuotaKind[] Kinds = Enum.GetValues<QuotaKind>();

    private readonly long?[] _limits = new long?[Kinds.Length];

    private QuotaLimits()
    {
    }

    /// <summary>Null: there is none.</summary>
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

    /// <summary>Where there is no limit yet.</summary>
    private void Take(IEnumerable<AccessQuota> quotas)
    {
        foreach (IGrouping<QuotaKind, QuotaLimit> alike in quotas.SelectMany(quota => quota.Limits).ToLookup(limit => limit.Kind))
            _limits[(int)alike.Key] ??= alike.Max(limit => limit.Limit);
    }
}
