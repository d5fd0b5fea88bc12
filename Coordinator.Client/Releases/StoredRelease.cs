using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Coordinator.Contracts;

namespace Coordinator.Client.Releases;

/// <summary>How far a release has come.</summary>
internal enum ReleaseState
{
    /// <summary>Instances say whether they could run with it. Nobody does.</summary>
    Checking,

    /// <summary>Live for instances with one label.</summary>
    Out,

    /// <summary>Live for all: the settings themselves are changed.</summary>
    Published,

    Dropped,
}

/// <summary>
/// Changes of settings that become live together, as they are stored: one key each, whatever they change. It has what was there before, so that it
/// can be dropped however long ago it was published.
/// </summary>
internal sealed record StoredRelease
{
    private const string KeyEnd = "~release";
    private const string CheckEnd = "~check-";

    private static readonly JsonTypeInfo<StoredRelease> Json = new StoredReleaseJsonContext(new JsonSerializerOptions(JsonSerializerDefaults.Web)
    {
        Converters = { new JsonStringEnumConverter<ReleaseState>(JsonNamingPolicy.CamelCase) },
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping,
    }).StoredRelease;

    public required string Id { get; init; }

    public required string Prefix { get; init; }

    public ReleaseState State { get; init; }

    /// <summary>The label of the instances that have it before all others; null: there are none.</summary>
    public string? First { get; init; }

    // By and Changes have setters because the generated deserializer discards the default of an init-only property.
    public string By { get; set; } = "";

    public DateTimeOffset At { get; init; }

    /// <summary>Why it was dropped.</summary>
    public string? Reason { get; init; }

    public IReadOnlyList<StoredChange> Changes { get; set; } = [];

    /// <summary>Whether these follow a setting that it changes.</summary>
    public bool Concerns(InstanceSummary instances) => Changes.Any(change => change.Key.StartsWith(instances.Prefix, StringComparison.Ordinal));

    /// <summary>Where the release of a prefix is stored.</summary>
    /// <param name="folder">Of <see cref="ReleaseNames.FolderOf"/>.</param>
    public static string KeyOf(string folder, string prefix) => folder + prefix + KeyEnd;

    /// <summary>Where a draft is stored while instances look at it.</summary>
    public string CheckKey(string folder) => folder + Prefix + CheckEnd + Id;

    /// <returns>Null: it is something else, or what a later version has written.</returns>
    public static StoredRelease? Read(ConfigEntry entry)
    {
        try
        {
            StoredRelease? release = JsonSerializer.Deserialize(entry.Value.Span, Json);
            string name = ReleaseNames.SettingsOf(entry.Key);
            // Whoever may write the key may change what is below the prefix, and nothing else.
            return release is { Id.Length: > 0, Prefix: not null, Changes: not null }
                && (name == release.Prefix + KeyEnd || name == release.Prefix + CheckEnd + release.Id)
                && release.Changes.All(change => change is { Key: not null } && change.Key.StartsWith(release.Prefix, StringComparison.Ordinal))
                    ? release
                    : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    public byte[] ToBytes() => JsonSerializer.SerializeToUtf8Bytes(this, Json);
}

[JsonSerializable(typeof(StoredRelease))]
internal sealed partial class StoredReleaseJsonContext : JsonSerializerContext;

/// <param name="Revision">That has last put the key when the release was made; 0: there was none.</param>
/// <param name="Before">Null: there was no such key.</param>
/// <param name="After">Null: it is deleted.</param>
internal sealed record StoredChange(string Key, long Revision, StoredValue? Before, StoredValue? After)
{
    /// <exception cref="CoordinatorException">The key ends with somebody's session.</exception>
    public static StoredChange Of(string key, ConfigEntry? present, StoredValue? after) => present?.SessionId is null
        ? new StoredChange(key, present?.ModifyRevision ?? 0, present is null ? null : StoredValue.Of(present.ContentType, present.Value.Span), after)
        : throw Refusal.Of(ErrorCode.InvalidRequest, $"{key} ends with the program that has put it, and can't be released.");

    public Step ToStep() => ToStep(After);

    public Step ToRestore() => ToStep(Before);

    private Step ToStep(StoredValue? value) => value is null ? Step.Delete(Key) : Step.Put(Key, value.ToBytes(), value.Type);
}

/// <param name="Text">Null: it is no text in UTF-8.</param>
/// <param name="Bytes">Null: it is text.</param>
internal sealed record StoredValue(string Type, string? Text, byte[]? Bytes = null)
{
    private static readonly UTF8Encoding Strict = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public static StoredValue Of(string type, ReadOnlySpan<byte> value)
    {
        try
        {
            return new StoredValue(type, Strict.GetString(value));
        }
        catch (DecoderFallbackException)
        {
            return new StoredValue(type, null, value.ToArray());
        }
    }

    public byte[] ToBytes() => Bytes ?? Strict.GetBytes(Text ?? "");
}
