using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Coordinator.Contracts;

namespace Coordinator.Client;

/// <summary>A setting as it was read.</summary>
public sealed record ConfigEntry
{
    public required string Key { get; init; }

    /// <summary>Empty when only keys were asked for.</summary>
    public ReadOnlyMemory<byte> Value { get; init; }

    /// <summary>As given with the put; empty if none was.</summary>
    public string ContentType { get; init; } = "";

    /// <summary>1 when the key was created, +1 for each put since.</summary>
    public long Version { get; init; }

    /// <summary>The revision that created the key.</summary>
    public long CreateRevision { get; init; }

    /// <summary>The revision of the last put.</summary>
    public long ModifyRevision { get; init; }

    /// <summary>
    /// When it was put last, by the clock of the leader's silo: for people, as clocks may be wrong. Null: before the cluster noted times.
    /// </summary>
    public DateTimeOffset? ModifiedAt { get; init; }

    /// <summary>The key is deleted when this session ends; null: it is bound to none.</summary>
    public long? SessionId { get; init; }

    /// <summary>Of the answer.</summary>
    public LogPosition Position { get; init; }

    /// <summary>The value as UTF-8 text; bytes that are none become U+FFFD.</summary>
    public string GetString() => Encoding.UTF8.GetString(Value.Span);

    /// <summary>Deserializes the value from JSON by using reflection.</summary>
    /// <exception cref="JsonException">The value is not valid JSON for <typeparamref name="T"/>.</exception>
    [RequiresUnreferencedCode(JsonReflectionMessage)]
    [RequiresDynamicCode(JsonReflectionMessage)]
    public T? GetJson<T>(JsonSerializerOptions? options = null) => JsonSerializer.Deserialize<T>(Value.Span, options);

    /// <summary>Deserializes the value from JSON. This overload works in trimmed and Native AOT applications.</summary>
    /// <param name="jsonTypeInfo">The metadata of <typeparamref name="T"/>, usually from a source-generated context.</param>
    /// <exception cref="JsonException">The value is not valid JSON for <typeparamref name="T"/>.</exception>
    [OverloadResolutionPriority(-1)] // A null argument selects the other overload.
    public T? GetJson<T>(JsonTypeInfo<T> jsonTypeInfo) => JsonSerializer.Deserialize(Value.Span, jsonTypeInfo);

    internal const string JsonReflectionMessage =
        "JSON serialization by reflection can fail in trimmed and Native AOT applications. Use the overload that takes a JsonTypeInfo<T>.";

    internal static DateTimeOffset? TimeOf(long unixMs) => unixMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(unixMs);

    internal static ConfigEntry Of(Contracts.ConfigEntry entry, Position? position) => new()
    {
        Key = entry.Key,
        Value = entry.Value.Memory,
        ContentType = entry.ContentType,
        Version = entry.Version,
        CreateRevision = entry.CreateRevision,
        ModifyRevision = entry.ModifyRevision,
        ModifiedAt = TimeOf(entry.ModifyUnixMs),
        SessionId = entry.SessionId == 0 ? null : entry.SessionId,
        Position = LogPosition.Of(position),
    };
}
