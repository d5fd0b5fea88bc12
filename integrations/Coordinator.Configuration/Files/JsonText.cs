using System.Text;
using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using Coordinator.Configuration.Provider;

namespace Coordinator.Configuration;

/// <summary>
/// Converts between appsettings.json and settings. An object is split into one setting per member. A list stays one
/// setting, so that a shorter list leaves no old items behind.
/// </summary>
internal static class JsonText
{
    private static readonly JsonDocumentOptions Reading = new()
    {
        CommentHandling = JsonCommentHandling.Skip,
        AllowTrailingCommas = true,
        AllowDuplicateProperties = false,
    };

    // HTML escaping is off for readability. The text is never embedded in a page.
    private static readonly JsonSerializerOptions Plain = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };
    private static readonly JsonSerializerOptions Indented = new(Plain) { WriteIndented = true };

    public static IReadOnlyList<Setting> Parse(string text)
    {
        using JsonDocument document = JsonDocument.Parse(text, Reading);
        if (ToolExport.Read(document.RootElement) is { } exported)
            return Unique(exported);
        if (document.RootElement.ValueKind != JsonValueKind.Object)
            throw new FormatException("Expected a JSON object, or a list of items with \"name\" and \"value\".");
        List<Setting> settings = [];
        try
        {
            Spread("", document.RootElement, settings);
        }
        // Thrown for a string with an incomplete surrogate pair, such as "\ud83d".
        catch (InvalidOperationException e)
        {
            throw new FormatException(e.Message, e);
        }
        return Unique(settings);
    }

    /// <summary>
    /// Splits a setting whose value is a JSON object into one setting per member, as when a file is parsed. Other
    /// settings are returned unchanged.
    /// </summary>
    public static IReadOnlyList<Setting> Spread(Setting setting)
    {
        if (!setting.IsJson || setting.Value.AsSpan().TrimStart() is not ['{', ..])
            return [setting];
        List<Setting> settings = [];
        using JsonDocument document = JsonDocument.Parse(setting.Value, Reading);
        Spread(setting.Path, document.RootElement, settings);
        return settings;
    }

    /// <summary>Encodes text as a JSON string.</summary>
    public static string Quote(string text) => JsonSerializer.Serialize(text, Plain);

    public static string ToText(JsonNode? value) => value?.ToJsonString(Plain) ?? "null";

    /// <summary>
    /// Rejects two settings whose names differ only in case, because an application treats them as one setting.
    /// </summary>
    public static IReadOnlyList<Setting> Unique(IReadOnlyList<Setting> settings)
    {
        // Flatten each JSON value with .NET's configuration parser, which throws for duplicate names inside a list or
        // an object that was not split.
        foreach (Setting setting in settings.Where(setting => setting.IsJson && StoredSetting.MayBeJson(setting.Value)))
            JsonFlattener.Flatten(setting.Path, setting.Value, out _);
        HashSet<string> paths = new(StringComparer.OrdinalIgnoreCase);
        return settings.FirstOrDefault(setting => !paths.Add(setting.Path)) is { } second
            ? throw new FormatException($"The setting \"{second.Path}\" appears more than once.")
            : settings;
    }

    public static string Format(IEnumerable<Setting> settings)
    {
        SettingsTree tree = new();
        foreach (Setting setting in settings is EnvSettings variables ? variables.WithLists() : settings)
            tree.Put(setting.Path, ToNode(setting));
        return tree.ToJson().ToJsonString(Indented) + "\n";
    }

    /// <summary>Converts a setting's value to a JSON node.</summary>
    /// <exception cref="FormatException">The value is declared as JSON but is invalid.</exception>
    public static JsonNode? ToNode(Setting setting)
    {
        try
        {
            return setting.IsJson ? JsonNode.Parse(setting.Value, documentOptions: Reading) : JsonValue.Create(setting.Value);
        }
        catch (JsonException e)
        {
            throw new FormatException($"The value of \"{setting.Path}\" is not valid JSON: {e.Message}", e);
        }
    }

    /// <summary>Describes a parse error with its one-based line and column, as editors count them.</summary>
    public static string Describe(JsonException exception, string text)
    {
        if (exception is not { LineNumber: { } line, BytePositionInLine: { } bytes })
            return exception.Message;
        string reason = exception.Message.Split(" LineNumber: ")[0].TrimEnd('.');
        byte[] before = Encoding.UTF8.GetBytes(text.Split('\n').ElementAtOrDefault((int)line) ?? "");
        int column = Encoding.UTF8.GetCharCount(before, 0, (int)Math.Min(bytes, before.Length)) + 1;
        return $"{reason} (line {line + 1}, column {column}).";
    }

    private static void Spread(string path, JsonElement value, List<Setting> settings)
    {
        if (value.ValueKind == JsonValueKind.String)
        {
            settings.Add(new Setting(path, value.GetString()!));
            return;
        }
        if (value.ValueKind != JsonValueKind.Object)
        {
            settings.Add(new Setting(path, JsonSerializer.Serialize(value, Plain), IsJson: true));
            return;
        }
        // A member whose name cannot be used as a key segment is not split off. Such members stay together in one JSON
        // setting.
        OrderedDictionary<string, JsonElement> kept = [];
        foreach (JsonProperty member in value.EnumerateObject())
        {
            if (IsSpreadable(member.Name))
                Spread(SettingPath.Join(path, member.Name), member.Value, settings);
            else if (path.Length > 0)
                kept.Add(member.Name, member.Value);
            else
                throw new FormatException($"\"{member.Name}\" is not valid as the first segment of a setting's name.");
        }
        if (kept.Count > 0 || (path.Length > 0 && !value.EnumerateObject().Any()))
            settings.Add(new Setting(path, JsonSerializer.Serialize(kept, Plain), IsJson: true));
    }

    // In appsettings.json, a member name can be a path, such as "Logging:LogLevel", so each segment is checked.
    private static bool IsSpreadable(string name) => SettingPath.Split(name).All(SettingPath.IsPart);
}
