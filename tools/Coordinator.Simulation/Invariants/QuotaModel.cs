using System.Text;
using Coordinator.Contracts;

namespace Coordinator.Simulation.Invariants;

/// <summary>
/// A simple reference implementation of quotas, following docs/operations/security.md and independent of the product's
/// implementation.
/// </summary>
internal static class QuotaModel
{
    public static readonly QuotaKind[] Kinds = Enum.GetValues<QuotaKind>();

    /// <summary>Returns the applicable limit, or <see langword="null"/> if there is none.</summary>
    public static long? LimitOf(AccessPolicy policy, Identity who, QuotaKind kind)
    {
        Func<AccessQuota, bool>[] fromMostParticular =
        [
            quota => who.Name.Length > 0 && quota.Identities.Contains(who.Name),
            quota => who.Name.Length > 0 && quota.Groups.Intersect(who.Groups).Any(),
            quota => quota.Everybody,
        ];
        return fromMostParticular.Select(isFor => Highest(policy.Quotas.Where(isFor), kind)).FirstOrDefault(limit => limit is not null);
    }

    /// <inheritdoc cref="LimitOf(AccessPolicy, Identity, QuotaKind)"/>
    public static long? LimitOf(AccessPolicy policy, string prefix, QuotaKind kind) =>
        Highest(policy.Quotas.Where(quota => quota.HasPrefix && quota.Prefix == prefix), kind);

    public static IEnumerable<string> PrefixesOf(AccessPolicy policy) => policy.Quotas.Where(quota => quota.HasPrefix).Select(quota => quota.Prefix);

    public static long BytesOf(string key, int valueBytes, string contentType) =>
        Encoding.UTF8.GetByteCount(key) + valueBytes + Encoding.UTF8.GetByteCount(contentType);

    private static long? Highest(IEnumerable<AccessQuota> quotas, QuotaKind kind) =>
        quotas.SelectMany(quota => quota.Limits).Where(limit => limit.Kind == kind).Select(limit => (long?)limit.Limit).Max();
}
