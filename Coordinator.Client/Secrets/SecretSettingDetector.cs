using System.Buffers;
using System.Text;
using System.Text.RegularExpressions;
using Coordinator.Client.Configuration;
using Coordinator.Client.Configuration.Parsing;
using Coordinator.Contracts.Settings;

namespace Coordinator.Client.Secrets;

/// <summary>
/// Recognizes settings that probably hold a secret, by the name of the key or by the names inside the value. Their
/// values are hidden in the listings of coordctl and the console, which can end up in build logs or screenshots.
/// </summary>
internal static partial class SecretSettingDetector
{
    public const string Hidden = "(hidden)";

    private const string Fragments = "passw|passphrase|passcode|pwd|secret|token|credential|webhook|conn(ection)?[-_.]?str";
    private const string Words = "pass|pw|psk|salt|pepper|dsn|sas|pfx|pat|pin|sig|signature|auth|authorization|hmac|cookie";

    /// <summary>Every match of <see cref="Credential"/> contains one of these strings.</summary>
    private static readonly SearchValues<string> CredentialParts = SearchValues.Create(
        ["@", "://hooks.", "/webhook", "code=", "key=", "PRIVATE KEY", "eyJ", "Bearer"], StringComparison.Ordinal);

    /// <summary>Decides whether terminals and the console mask a value until the user asks for it.</summary>
    /// <param name="isSecret">Whether the server marked the value as secret.</param>
    public static bool IsMasked(string key, string? value, bool isSecret) => isSecret || Holds(key, value);

    /// <inheritdoc cref="IsMasked(string, string?, bool)"/>
    public static bool IsMasked(Contracts.ConfigEntry entry) => IsMasked(entry.Key, TextDecoder.Decode(entry.Value.Span), entry.Secret);

    /// <remarks>The server calls this method for every write, so cheap searches precede the expensive ones.</remarks>
    public static bool Holds(string key, string? value) => HasSecretName(key, value) || (value is not null && HasCredential(value));

    /// <summary>Returns whether a setting in the value of a stored key is secret because of that key's name.</summary>
    public static bool IsSecretByKey(string key, string path, string? value) =>
        Holds(key, null) && !OrdinarySettingDetector.IsOrdinary($"{key}:{path}", value);

    /// <summary>Quotes a rejected value, unless it might be a secret that was assigned to the wrong key.</summary>
    public static string Quote(string text) => Holds("value", text) || RandomToken().IsMatch(text) ? Hidden : $"\"{text}\"";

    /// <summary>Inserts an underscore before each capitalized word inside a name.</summary>
    public static string SeparateWords(string name) => WordStart().Replace(name, "_");

    private static bool HasSecretName(string key, string? value)
    {
        bool mightBeInValue = value is not null && Hint().IsMatch(value);
        if (!mightBeInValue && !Hint().IsMatch(key))
            return false;

        if (IsSecret(key, value) || SettingsOf(key, value).Any(setting => IsSecret(setting.Path, setting.Value)))
            return true;

        return mightBeInValue && NameInValue().Matches(value!).Any(name => IsSecret(name.Value));
    }

    private static bool HasCredential(string value) => value.AsSpan().ContainsAny(CredentialParts) && Credential().IsMatch(value);

    private static IEnumerable<(string Path, string? Value)> SettingsOf(string key, string? value) => value is not null && ParsedConfigEntry.MayBeJson(value)
        && ParsedConfigEntry.Read(new ConfigEntry { Key = key, Value = Encoding.UTF8.GetBytes(value) }, SettingPath.OfWholeKey(key), out _) is { } parsed
            ? parsed.Settings.Select(setting => (setting.Key, (string?)setting.Value))
            : [(SettingPath.Of(key), value)];

    private static bool IsSecret(string name, string? value) => IsSecret(name) && !OrdinarySettingDetector.IsOrdinary(name, value);

    private static bool IsSecret(string name) => Hint().IsMatch(name) && (Fragment().IsMatch(name) || Word().IsMatch(SeparateWords(name)));

    /// <summary>
    /// Matches every text that contains a part of a secret name, even if JSON escapes or nests that name. A new term in
    /// <see cref="Fragment"/> or <see cref="Word"/> must be covered here.
    /// </summary>
    [GeneratedRegex($@"{Fragments}|({Words})(?![a-z])|pass|key|otlp|\\u", RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Hint();

    [GeneratedRegex(
        Fragments + @"|(api|access|private|account|shared|encryption|signing|master|licen[cs]e|jwt|auth|hmac)[-_./:]*key|appkey",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Fragment();

    /// <summary>Matches terms that are harmless as part of a longer word, as in "Bypass" or "Hotkey".</summary>
    [GeneratedRegex(
        $@"(?<![a-z])({Words})\d*$|[-_.]keys?\d*$"
        + @"|(?-i:(^|[/:])(Key|KEY)$)|[/:]keys[/:]\d+$|otlp\w*[-_./:]headers$|(db|pg|sql|user|admin|root|smtp|mail|redis|store|key)pass$|(?<![a-z])pass[-_.]",
        RegexOptions.IgnoreCase | RegexOptions.CultureInvariant)]
    private static partial Regex Word();

    [GeneratedRegex("(?<=[a-z0-9])(?=[A-Z])")]
    private static partial Regex WordStart();

    /// <summary>Matches the name of a JSON member, a connection string keyword or a URL parameter.</summary>
    [GeneratedRegex(@"(?<![\w.-])(?>[\w.-]+)(?=\s*=|\\?""\s*:)")]
    private static partial Regex NameInValue();

    /// <summary>
    /// Matches a URL with user information, a webhook URL, a private key, a JSON Web Token or an authorization header.
    /// </summary>
    [GeneratedRegex(
        @"://[^/\s@]+@|://[^/\s@:]*:[^\s@\d/][^\s@]*@|://hooks\.|/webhooks?\w*/|[?&](code|key)=|PRIVATE KEY-----|\beyJ[\w-]+\.eyJ|\bBearer\s+\S{16}",
        RegexOptions.NonBacktracking)]
    private static partial Regex Credential();

    /// <summary>Matches a long word with a letter and a digit, as in a key or an access token.</summary>
    [GeneratedRegex("(?=[A-Za-z0-9]*[A-Za-z])(?=[A-Za-z0-9]*[0-9])[A-Za-z0-9]{16}")]
    private static partial Regex RandomToken();
}
