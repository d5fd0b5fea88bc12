using System.Runtime.CompilerServices;
using System.Text.Encodings.Web;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Primitives;

namespace Coordinator.Client.Settings;

/// <summary>A configuration provider that knows which of its values are secret.</summary>
internal interface ISecretSource
{
    IEnumerable<string> Secrets { get; }
}

/// <summary>
/// Removes secrets from an application's error messages before Coordinator reports them. Reports reach server logs,
/// traces, backups and callers that are not allowed to read the secrets.
/// </summary>
internal static partial class SecretRedactor
{
    public const string Hidden = "***";

    /// <summary>A shorter value is removed only if quoted, because it would match ordinary text.</summary>
    public const int MinUnquotedLength = 4;

    /// <summary>Shorter parts of a secret, such as the database in a connection string, are common words.</summary>
    private const int MinPartLength = 8;

    private static readonly ConditionalWeakTable<IConfigurationProvider, Scan> Scans = [];

    /// <summary>Returns the secrets of all configuration sources, including values that others override.</summary>
    public static IEnumerable<string> SecretsOf(IConfiguration? configuration) =>
        ((configuration as IConfigurationRoot)?.Providers ?? []).SelectMany(provider => (provider as ISecretSource)?.Secrets ?? SecretsOf(provider));

    /// <summary>Returns a secret and the credentials inside it, such as the password of a connection string.</summary>
    public static IEnumerable<string> WithCredentials(string secret) => bool.TryParse(secret, out _) || string.IsNullOrWhiteSpace(secret) ? []
        : Credential().Matches(secret)
            .Where(part => !part.Groups["name"].Success || SecretSettingDetector.Holds(part.Groups["name"].Value, null))
            .Select(part => part.Groups["value"].Value.Trim()).Append(secret.Trim())
            .SelectMany(value => (string[])[value, Uri.UnescapeDataString(value), Uri.EscapeDataString(value), JavaScriptEncoder.Default.Encode(value)])
            .Distinct();

    /// <summary>Removes the given secrets, those that a client has read, and quoted parts of both.</summary>
    public static string Redact(string message, IEnumerable<string> secrets)
    {
        string[] all = [.. secrets.Concat(ReceivedSecrets.All()).OrderByDescending(secret => secret.Length)];
        foreach (string secret in all.Where(secret => secret.Length >= MinUnquotedLength))
            message = message.Replace(secret, Hidden, StringComparison.Ordinal);
        return RedactQuoted(message, quoted => all.Any(secret =>
            quoted.Length >= Math.Min(secret.Length, MinPartLength) && secret.Contains(quoted, StringComparison.OrdinalIgnoreCase)));
    }

    /// <summary>Returns an exception for a log entry, which is a redacted copy if it quotes a secret.</summary>
    public static Exception Redact(Exception error, Func<string, string> redact) =>
        error.ToString() is var text && redact(text) is var redacted && redacted != text ? new RedactedException(redact(error.Message), redacted) : error;

    /// <summary>Returns a JSON parser's message. After a mistyped literal, it quotes the rest of the input.</summary>
    public static string DescribeJsonError(Exception error) => JsonLiteral().Replace(error.Message, $"'{Hidden}'");

    public static string RedactQuoted(string message, Func<string, bool> isSecret) =>
        Quoted().Replace(message, quoted => isSecret(quoted.Groups[2].Value) ? $"'{Hidden}'" : quoted.Value);

    private static string[] SecretsOf(IConfigurationProvider provider)
    {
        if (!Scans.TryGetValue(provider, out Scan? scan) || scan.Reloaded is { HasChanged: true })
        {
            try
            {
                Scans.AddOrUpdate(provider, scan = new Scan(provider.GetReloadToken(), [.. Below(null).SelectMany(WithCredentials)]));
            }
            // A provider that cannot list its settings must not prevent the report of a failure.
            catch (Exception)
            {
                return scan?.Secrets ?? [];
            }
        }
        return scan.Secrets;

        // The shell's PWD and OLDPWD are directories.
        IEnumerable<string> Below(string? section) => provider.GetChildKeys([], section).Distinct(StringComparer.OrdinalIgnoreCase)
            .Select(key => section is null ? key : $"{section}:{key}").Where(path => path is not ("PWD" or "OLDPWD"))
            .SelectMany(path => provider.TryGet(path, out string? value) && value is { Length: > 0 }
                ? SecretSettingDetector.Holds(path, value) ? [value] : []
                : Below(path));
    }

    [GeneratedRegex(
        """://[^/\s@:]*:(?<value>[^\s@]+)@|Bearer (?<value>\S+)|[?&](?<name>[\w-]+)=(?<value>[^&]+)"""
        + """|(?:^|[;,])\s*(?<name>[\w ]+?)\s*=\s*(?:"(?<value>[^"]+)"|'(?<value>[^']+)'|(?<value>[^;,]+))""",
        RegexOptions.NonBacktracking)]
    private static partial Regex Credential();

    [GeneratedRegex("""(?<!\w)(['"])(.+?)\1(?!\w)""", RegexOptions.Singleline)]
    private static partial Regex Quoted();

    [GeneratedRegex("^'.*'(?= is an invalid JSON literal)", RegexOptions.Singleline)]
    private static partial Regex JsonLiteral();

    private sealed record Scan(IChangeToken? Reloaded, string[] Secrets);

    private sealed class RedactedException(string message, string text) : Exception(message)
    {
        public override string ToString() => text;
    }
}
