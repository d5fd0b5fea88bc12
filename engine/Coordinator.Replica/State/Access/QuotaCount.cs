using Coordinator.Contracts;

namespace Coordinator.Replica.State;

/// <summary>How much there is of each kind: of an identity's, or of names that begin alike.</summary>
/// <param name="prefix">Null: it is an identity's.</param>
/// <param name="limits">Of a prefix; an identity's follow from the policy and its groups.</param>
internal sealed class QuotaCount(string identity, string? prefix = null, QuotaLimits? limits = null)
{
    private readonly long[] _amounts = new long[QuotaLimits.Kinds.Length];

    public string Identity => identity;

    public string? Prefix => prefix;

    public QuotaLimits? Limits => limits;

    public ref long this[QuotaKind kind] => ref _amounts[(int)kind];

    public bool IsNothing => !_amounts.AsSpan().ContainsAnyExcept(0);

    public override string ToString() => $"{identity} {prefix}: {string.Join(' ', _amounts)}";
}
