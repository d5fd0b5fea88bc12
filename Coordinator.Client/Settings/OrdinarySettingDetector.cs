using System.Text.RegularExpressions;

namespace Coordinator.Client.Settings;

/// <summary>
/// Recognizes settings that are not secret although their names suggest it, such as <c>Jwt:TokenLifetimeSeconds</c>.
/// Invariant: a value that could be a password is ordinary only if the end of its name describes something else.
/// </summary>
internal static partial class OrdinarySettingDetector
{
    public static bool IsOrdinary(string name, string? value)
    {
        if (value is null)
            return false;

        bool isQuantity = QuantityName().IsMatch(name) && (Number().IsMatch(value) || Duration().IsMatch(value));
        if (isQuantity || bool.TryParse(value, out _) || OwnOption().IsMatch(name))
            return true;

        // The names in such a section are labels, and say nothing about their values.
        if (SecretSection().IsMatch(name))
            return false;

        bool isHost = Origin().IsMatch(value) || (HostName().IsMatch(name) && Host().IsMatch(value));
        bool isDescription = DescriptionName().IsMatch(name) && PlainText().IsMatch(value);
        return isHost || isDescription || Duration().IsMatch(value);
    }

    [GeneratedRegex(
        @"(lifetime|lifespan|expiry|expiration|expires(in|after)?|ttl|timeout|interval|duration|seconds|minutes|hours|days|length|size|count|attempts"
        + @"|retries|iterations|limit|maxtokens|(?-i:Ms|_MS|_ms|Port|_PORT|_port))$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex QuantityName();

    [GeneratedRegex("(domain|host|server)$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex HostName();

    /// <summary>The path of a webhook is its secret, so only the path of a key or a file is a description.</summary>
    [GeneratedRegex(
        "((?<!user[-_]?)name|issuer|audience|algorithm|type|scheme|provider|mode|policy|version|directory|folder|(key|secret|token|password)[-_]?(file|path)"
        + "|file[-_]?path|token[-_]?endpoint)$",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex DescriptionName();

    [GeneratedRegex("(connection[-_]?strings|secrets|passwords|credentials|tokens|keys)([:/.]|__)", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex SecretSection();

    [GeneratedRegex("^Coordinator:Secrets:(KeyFile|Prefixes(:[0-9]+)?)$", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex OwnOption();

    [GeneratedRegex(@"^-?[0-9]{1,10}(\.[0-9]+)?\z")]
    private static partial Regex Number();

    [GeneratedRegex(@"^(([0-9]+\.)?[0-9]{1,2}:[0-9]{2}(:[0-9]{2}(\.[0-9]+)?)?|[0-9]{1,4} ?(ms|s|m|min|h|d))\z")]
    private static partial Regex Duration();

    [GeneratedRegex(@"^[a-zA-Z][a-zA-Z0-9+]*://[\w.-]+(:[0-9]+)?/?\z")]
    private static partial Regex Origin();

    [GeneratedRegex(@"^[\w.-]+(:[0-9]+)?\z")]
    private static partial Regex Host();

    /// <summary>Matches a name, a path or a URL, but not a document, a query or a list of assignments.</summary>
    [GeneratedRegex(@"^[\w .:/\\~-]{1,200}\z")]
    private static partial Regex PlainText();
}
