using System.Text.Json.Nodes;
using Coordinator.Contracts;

namespace Coordinator.Server.Http;

/// <summary>Quotas as JSON: of the access policy, what there is, and the one that a request would have exceeded.</summary>
/// <remarks>Limits and usage are not records, because the quota kinds are their property names.</remarks>
internal static class QuotaJson
{
    private static readonly QuotaKind[] Kinds = Enum.GetValues<QuotaKind>();

    public static AccessQuota Read(RequestFields fields)
    {
        AccessQuota quota = new()
        {
            Identities = { fields.Texts("identities") },
            Groups = { fields.Texts("groups") },
            Everybody = fields.Flag("everybody") ?? false,
        };
        if (fields.Text("prefix") is { } prefix)
            quota.Prefix = prefix;
        foreach (QuotaKind kind in Kinds)
        {
            if (fields.NonNegativeNumber(NameOf(kind)) is { } limit)
                quota.Limits.Add(new QuotaLimit { Kind = kind, Limit = limit });
        }
        return quota;
    }

    public static JsonObject Of(AccessQuota quota)
    {
        JsonObject json = quota.HasPrefix
            ? new() { ["prefix"] = quota.Prefix }
            : new() { ["identities"] = ArrayOf(quota.Identities), ["groups"] = ArrayOf(quota.Groups), ["everybody"] = quota.Everybody };
        foreach (QuotaLimit limit in quota.Limits)
            json[NameOf(limit.Kind)] = limit.Limit;
        return json;
    }

    /// <summary>Writes the usage of a quota.</summary>
    /// <param name="watchesOf">Returns the number of watches that an identity has open on this silo.</param>
    public static JsonObject Of(QuotaUse use, Func<string, int> watchesOf)
    {
        JsonObject json = use.HasPrefix ? new() { ["prefix"] = use.Prefix } : new() { ["identity"] = use.Identity };
        foreach (QuotaAmount amount in use.Amounts)
        {
            JsonObject usage = new() { ["used"] = amount.Kind == QuotaKind.Watches ? watchesOf(use.Identity) : amount.Used };
            if (amount.HasLimit)
                usage["limit"] = amount.Limit;
            json[NameOf(amount.Kind)] = usage;
        }
        return json;
    }

    public static string NameOf(QuotaKind kind) => kind.ToString().ToLowerInvariant();

    private static JsonArray ArrayOf(IEnumerable<string> texts) => new([.. texts.Select(text => JsonValue.Create(text))]);
}

internal sealed record ExceededQuotaJson(string? Prefix, string? Identity, string Kind, long Limit)
{
    public static ExceededQuotaJson Of(ExceededQuota quota) =>
        new(quota.HasPrefix ? quota.Prefix : null, quota.HasPrefix ? null : quota.Identity, QuotaJson.NameOf(quota.Kind), quota.Limit);
}
