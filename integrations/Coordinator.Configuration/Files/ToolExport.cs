using System.Text.Json;
using Coordinator.Client;

namespace Coordinator.Configuration;

/// <summary>
/// Reads settings that other tools export: lists of names and values (az webapp config appsettings, consul kv export),
/// and the JSON output of etcdctl and kubectl.
/// </summary>
internal static class ToolExport
{
    private static readonly string[] Names = ["name", "key"];

    /// <summary>Reads an export.</summary>
    /// <returns>The settings, or null if the JSON has none of these formats.</returns>
    /// <exception cref="FormatException">A value in the export is not text.</exception>
    public static IReadOnlyList<Setting>? Read(JsonElement root) => root.ValueKind switch
    {
        JsonValueKind.Array when root.GetArrayLength() > 0 && root.EnumerateArray().All(IsPair) =>
            // Only Consul exports have flags, and their values are Base64.
            [.. root.EnumerateArray().SelectMany(pair => OfPair(pair, isNameEncoded: false, isValueEncoded: Has(pair, "flags")))],
        JsonValueKind.Object when Has(root, "header") && root.TryGetProperty("kvs", out JsonElement keys) && keys.ValueKind == JsonValueKind.Array =>
            [.. keys.EnumerateArray().SelectMany(pair => OfPair(pair, isNameEncoded: true, isValueEncoded: true))],
        JsonValueKind.Object when Has(root, "apiVersion") && root.TryGetProperty("kind", out JsonElement kind) && kind.ValueEquals("ConfigMap")
            && root.TryGetProperty("data", out JsonElement data) && data.ValueKind == JsonValueKind.Object =>
            [.. data.EnumerateObject().Select(pair => new Setting(SettingPath.Of(pair.Name), pair.Value.ToString()))],
        _ => null,
    };

    private static bool IsPair(JsonElement item) =>
        item.ValueKind == JsonValueKind.Object && NameOf(item) is not null && item.TryGetProperty("value", out JsonElement value)
        && value.ValueKind is JsonValueKind.String or JsonValueKind.Null;

    private static bool Has(JsonElement item, string name) => item.TryGetProperty(name, out _);

    private static string? NameOf(JsonElement item) => Names
        .Select(name => item.TryGetProperty(name, out JsonElement value) && value.ValueKind == JsonValueKind.String ? value.GetString() : null)
        .FirstOrDefault(name => name is not null);

    private static IEnumerable<Setting> OfPair(JsonElement pair, bool isNameEncoded, bool isValueEncoded)
    {
        string name = NameOf(pair) ?? "";
        if (isNameEncoded)
            name = Decode(name, name);
        // Trim plain-text names, because a name that was typed into a web portal may have accidental spaces around it.
        else if (!isValueEncoded)
            name = name.Trim();
        string value = pair.TryGetProperty("value", out JsonElement found) ? found.GetString() ?? "" : "";
        // Skip Consul folders.
        if (!name.EndsWith('/'))
            yield return new Setting(SettingPath.Of(name.TrimStart('/')), isValueEncoded ? Decode(value, name) : value);
    }

    private static string Decode(string base64, string name)
    {
        byte[] bytes = new byte[base64.Length];
        return Convert.TryFromBase64String(base64, bytes, out int length) && TextDecoder.Decode(bytes.AsSpan(0, length)) is { } text
            ? text
            : throw new FormatException($"The value of \"{name}\" is not text.");
    }
}
